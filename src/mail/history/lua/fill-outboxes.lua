--- Adds events to the outboxes and advances the cursor, unless another node has been faster. While
--- the outboxes exceed their common bound, the largest loses its oldest events.
---
--- ARGV  the expected cursor, the new cursor, the bound in bytes, then login and text of each event
--- include ../../../client/jobs/lua/allow-oom outbox
--- role: drains
local expectedCursor, cursor, bytesMax = unpack(ARGV, 1, 3)
local FIRST_EVENT, DROP_STEP, DROP_STEPS_MAX = 4, 16, 256
if (redis.call('HGET', state, 'outbox-cursor') or '') ~= expectedCursor then return end
redis.call('HSET', state, 'outbox-cursor', cursor)

local logins, addedTo, total = {}, {}, 0
for at = FIRST_EVENT, #ARGV, 2 do
  local login, event = ARGV[at], ARGV[at + 1]
  if not addedTo[login] then logins[#logins + 1] = login end
  local added = redis.call('ZADD', outboxOf(login), now, event)
  addedTo[login] = (addedTo[login] or 0) + added * bytesOf(event)
end
for _, login in ipairs(logins) do
  total = resize(login, addedTo[login])
  if redis.call('HEXISTS', holders, login) == 0 then redis.call('ZADD', due, now, login) end
end

for _ = 1, DROP_STEPS_MAX do
  local largest = total > tonumber(bytesMax) and redis.call('ZRANGE', sizes, -1, -1)[1]
  if not largest then break end
  local oldest, bytes = redis.call('ZRANGE', outboxOf(largest), 0, DROP_STEP - 1), 0
  for _, event in ipairs(oldest) do bytes = bytes + bytesOf(event) end
  if #oldest == 0 then
    total = deleteOutbox(largest)
  else
    redis.call('ZREMRANGEBYRANK', outboxOf(largest), 0, #oldest - 1)
    countDropped(largest, #oldest)
    total = resize(largest, -bytes)
  end
end
