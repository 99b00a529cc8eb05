--- Saves a node's finished rounds, renews the leases of its other rounds, and leases the outboxes
--- that are due. Returns the time, then the login, failure and due events of each new lease.
---
--- ARGV  the node, the lease in ms or 0 to take none, and in JSON the results and the other logins
--- include ../../../client/jobs/lua/allow-oom outbox
--- role: drains
local owner, leaseMs, resultsJson, runningJson = unpack(ARGV)
local PAUSED = 'paused'
local LOGINS_MAX, EVENTS_MAX, ROUND_EVENTS, PROBE_EVENTS = 256, 2048, 256, 16

local function remove(login, events)
  local count, bytes = 0, 0
  for _, event in ipairs(events) do
    local removed = redis.call('ZREM', outboxOf(login), event)
    count, bytes = count + removed, bytes + removed * bytesOf(event)
  end
  if count > 0 then resize(login, -bytes) end
  return count
end

local function release(login, pauseMs)
  local nextAt = redis.call('ZRANGE', outboxOf(login), 0, 0, 'WITHSCORES')[2]
  if nextAt and pauseMs > 0 then
    redis.call('HSET', holders, login, PAUSED)
  else
    redis.call('HDEL', holders, login)
  end
  if not nextAt then return redis.call('ZREM', due, login) end
  redis.call('ZADD', due, math.max(tonumber(nextAt), now + pauseMs), login)
end

for _, result in ipairs(cjson.decode(resultsJson)) do
  local login = result.login
  remove(login, result.finished)
  local dropped = remove(login, result.dropped)
  if dropped > 0 then countDropped(login, dropped) end
  if redis.call('HGET', holders, login) == owner then
    for _, retry in ipairs(result.retries) do
      redis.call('ZADD', outboxOf(login), 'XX', now + retry.delayMs, retry.text)
    end
    if result.failure == '' then
      redis.call('HDEL', failures, login)
    else
      redis.call('HSET', failures, login, result.failure)
    end
    release(login, result.pauseMs)
  end
end
if leaseMs == '0' then return { now, {} } end

for _, login in ipairs(cjson.decode(runningJson)) do
  if redis.call('HGET', holders, login) == owner then redis.call('ZADD', due, now + leaseMs, login) end
end

local leases, eventCount = {}, 0
for _, login in ipairs(redis.call('ZRANGEBYSCORE', due, '-inf', now, 'LIMIT', 0, LOGINS_MAX)) do
  if eventCount >= EVENTS_MAX then break end
  local count = redis.call('HGET', holders, login) == PAUSED and PROBE_EVENTS or ROUND_EVENTS
  local events = redis.call('ZRANGEBYSCORE', outboxOf(login), '-inf', now, 'LIMIT', 0, count)
  redis.call('HSET', holders, login, owner)
  redis.call('ZADD', due, now + leaseMs, login)
  leases[#leases + 1] = { login, redis.call('HGET', failures, login) or '', events }
  eventCount = eventCount + #events
end
return { now, leases }
