--- The timers of lease.lua: expires leases, promotes delayed jobs that are due,
--- and rechecks throttled groups.
--- include ready leaving giving-back
local function expire(id)
  local text = call('HGET', STATE, id)
  local job = parse(text)
  local token = job and tokenOf(id, job)
  if token then
    leave(id, job)
    job.token, job.tries, job.reason = token, job.tries + 1, LEASE_EXPIRED
    giveBack(id, job, 0, true)
    call('HINCRBY', COUNTS, 'expired', 1)
  elseif not job and (text or call('ZREM', TOKENS, id) == 1) then
    call('ZREM', TOKENS, id)
    setAside(id, text)
  end
  -- Otherwise it is a message of a mail node of 0.1.0, which has other keys too.
end
local function expireLeases()
  local most = 100
  for _, ending in ipairs(call('ZRANGEBYSCORE', LEASED, '-inf', now, 'LIMIT', 0, most)) do
    local token, ids = match(ending, '^ (.*)'), { ending }
    if token then ids = call('ZRANGEBYSCORE', TOKENS, token, token, 'LIMIT', 0, most) end
    for _, id in ipairs(ids) do expire(id) end
    most = most - #ids
    if most <= 0 then return end
    call('ZREM', LEASED, ending)
  end
end
local function readyDelayed()
  local due = call('ZRANGEBYSCORE', DELAYED, '-inf', now, 'LIMIT', 0, max + 100)
  if #due == 0 then return end
  for i, text in ipairs(call('HMGET', STATE, unpack(due))) do
    local job = parse(text)
    if not job then
      setAside(due[i], text)
    elseif job.place == 'w' then
      toReady(due[i], job.group, job.position)
    end
  end
  call('ZREM', DELAYED, unpack(due))
end
expireLeases()
readyDelayed()
announce()
settle()
for _, group in ipairs(call('ZRANGEBYSCORE', HELD, '-inf', now, 'LIMIT', 0, 100)) do
  call('ZREM', HELD, group)
  if group ~= '' then lineUp(group) end
end
