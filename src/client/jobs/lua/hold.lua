--- Holds ready and delayed jobs, and jobs whose lease has expired, as all do in a restored queue.
--- A hold adds HELD_UNTIL to the time at which a job is due, so that a release can restore it.
---
--- ARGV  the states of expected.lua, 1 to keep that time or 0 to drop it, and the ids
---
--- Returns a digit for each job: 1 if it is held now.
--- include step clock state expected leaving
--- role: drains
local function hasExpired(id, token)
  local expiry = call('ZSCORE', LEASED, id) or call('ZSCORE', LEASED, ' ' .. token)
  return expiry and tonumber(expiry) <= now
end
local function heldTime(due)
  if due >= HELD_UNTIL then return due end
  return HELD_UNTIL + (ARGV[3] == '1' and due > now and due or 0)
end
local reply = {}
for i, id in ipairs({ unpack(ARGV, 4) }) do
  local job = parse(call('HGET', STATE, id))
  local token = job and tokenOf(id, job)
  local isIdle = job and job.place ~= 'd' and (not token or hasExpired(id, token))
  reply[i] = isIdle and isExpected(id, job) and 1 or 0
  if reply[i] == 1 then
    local due = tonumber(call('ZSCORE', DELAYED, id) or 0)
    if journal and due < HELD_UNTIL then journal(id) end
    leave(id, job)
    call('ZADD', DELAYED, heldTime(due), id)
    local isParent, ownDue = unpack(call('HMGET', keyOf('links'), ' ' .. id, 'due ' .. id))
    if isParent then call('HSET', keyOf('links'), 'due ' .. id, heldTime(tonumber(ownDue or 0))) end
    if token then
      job.place, job.token = 'w', 0
      save(id, job)
    end
  end
end
if next(shortened) then settle() end
return done(table.concat(reply))
