--- The leased jobs of a crashed node would fill their destination's job group until their leases
--- expire. This moves the leased jobs that exceed the live slots to a side group.
--- Slots still limit the connections, so moving the job of a live node is harmless.
---
--- Only leases up to `request.token` are moved, since newer ones may be about to get a slot.
--- Returns the newest token.
--- include destination
--- role: drains
local MOVES_MAX = 500
local active, surplus = call('HGETALL', ACTIVE), {}
for at = 1, #active, 2 do
  local group = active[at]
  local name = match(group, '^GROUP_PREFIX(.*)')
  if name and call('ZSCORE', HELD, group) then
    local count = active[at + 1] - countOthers((string.gsub(name, 'PACED_MARK', '')), '')
    if count > 0 then surplus[group] = count end
  end
end

local moves = 0
-- The token of an extended lease is negative.
local leased = next(surplus) and call('ZRANGEBYSCORE', TOKENS, '-' .. request.token, request.token)
for _, id in ipairs(leased or {}) do
  local job = parse(call('HGET', STATE, id))
  local group = job and job.group
  if job and (surplus[group] or 0) > 0 and moves < MOVES_MAX then
    surplus[group], ended[group], moves = surplus[group] - 1, (ended[group] or 0) + 1, moves + 1
    job.group = '~' .. sub(group, 2)
    save(id, job)
    call('HINCRBY', ACTIVE, job.group, 1)
  end
end
settle()
return done(cjson.encode(call('GET', SEQ) or '0'))
