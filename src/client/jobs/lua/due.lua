--- The timers of lease.lua: expires leases, promotes delayed jobs that are due,
--- and rechecks throttled groups.
--- include ready leaving giving-back
local function expire(id)
  local text = call('HGET', STATE, id)
  local job = parse(text)
  local token = job and tokenOf(id, job)
  if token then
    leave(id, job)
    -- Mail has no suspects.
    local expiries = avoided and 1 or expiriesOf(job) + 1
    job.token, job.tries = token, job.tries + 1
    local isSuspect = isSuspectAfter(expiries, job)
    job.reason = expiries > 1 and EXPIRED_COUNT .. expiries or LEASE_EXPIRED
    if isSuspect then job.reason = EXPIRED_AGAIN end
    giveBack(id, job, 0, true)
    call('HINCRBY', COUNTS, 'expired', 1)
    if isSuspect and job.place == 'w' and not hasSuspects then
      hasSuspects = call('HSET', SETTINGS, 'suspects', 1)
    end
  elseif not job and (text or call('ZREM', TOKENS, id) == 1) then
    call('ZREM', TOKENS, id)
    setAside(id, text)
  end
  -- Otherwise it is a message of a mail node of 0.1.0, which has other keys too.
end
-- After an outage of the store, live workers hold expired leases too. With `graceMs`, a lease is
-- therefore reclaimed only if it was already seen expired that long ago. Returns the latest expiry
-- to reclaim, or nil.
local function latestReclaimable()
  if not graceMs then return now end
  local oldest = tonumber(call('ZRANGE', LEASED, 0, 0, 'WITHSCORES')[2] or '')
  if not oldest or oldest > now then return nil end
  local GRACE, ROUNDS_MAX, TTL_MS = keyOf('grace'), 3, 86400000
  local seenAt, round = match(call('GET', GRACE) or '', '^(%d+) (%d+)$')
  seenAt, round = tonumber(seenAt or 0), tonumber(round or 0)
  local isNew = oldest > seenAt or seenAt > now
  -- No worker came back in time: the store failed again, or all workers are busy.
  local isInterrupted = now > seenAt + 2 * graceMs and round < ROUNDS_MAX
  if isNew or isInterrupted then
    seenAt = now
    call('SET', GRACE, format('%.0f %d', now, isNew and 1 or round + 1), 'PX', TTL_MS)
  end
  graceEndsAt = seenAt + graceMs
  return graceEndsAt <= now and seenAt or nil
end
local function expireLeases()
  local latest = latestReclaimable()
  if not latest then return end
  local most = 100
  for _, ending in ipairs(call('ZRANGEBYSCORE', LEASED, '-inf', latest, 'LIMIT', 0, most)) do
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
