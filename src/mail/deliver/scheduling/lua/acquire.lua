--- Asks for permission to start one delivery. The request and the reply are SlotRequest and
--- SlotReply of slot-store.ts.
--- include destination
local name, slot = request.limits.name, request.slot
local destination, group = loadDestination(request.limits), groupOf(name)
local function reply(answer)
  saveDestination(name, destination)
  return done(cjson.encode(answer))
end

local function replyPaused(is, ms, pause)
  -- Mail that is not sent must not use up the rate of its job group.
  if destination.rate > 0 then call('ZADD', RATES, destination.nextStart, group) end
  return reply({ is = is, ms = ms, reason = pause.reason })
end

local probed, hasFailures = {}, false
for _, scope in ipairs(request.scopes) do
  local pause = readRecord(PAUSES, scope)
  if pause then hasFailures = true end
  if pause and pause.round > 0 and not request.isLastAttempt then
    if now >= pause.startedAt and now < pause.endsAt then
      return replyPaused('paused', pause.endsAt - now, pause)
    end
    local probe = pause.probe
    local probeLease = probe and probe.slot ~= slot
      and call('ZSCORE', slotsOf(probe.destination), probe.slot)
    if probeLease and tonumber(probeLease) > now then
      return replyPaused('probing', now - probe.startedAt, pause)
    end
    probed[scope] = pause
  end
end

if request.lease then
  local job = leasedJob(request.lease)
  if not job then return reply({ is = 'backlog' }) end
  local isMember = job.group == group
  local otherJobs = tonumber(call('HGET', ACTIVE, group) or 0) - (isMember and 1 or 0)
  -- Under a rate limit, a job from another group must not overtake the mail that is waiting.
  if otherJobs >= destination.window or (not isMember and destination.rate > 0) then
    return reply({ is = 'backlog' })
  end
  if not isMember then
    ended[job.group] = 1
    job.group = group
    save(request.lease.id, job)
    call('HINCRBY', ACTIVE, group, 1)
    settle()
  end
end

if countOthers(name, slot) >= destination.window then
  call('SADD', WANTED, name)
  call('PEXPIRE', WANTED, WANTED_MS)
  return reply({ is = 'full' })
end

local waitMs = 0
if destination.rate > 0 then
  local gap = 60000 / destination.rate
  -- The next start is further away only if the rate was raised or the clock was set back.
  destination.nextStart = math.min(destination.nextStart, now + RESERVE_MS + gap)
  waitMs = math.max(0, destination.nextStart - now)
  if waitMs > RESERVE_MS then
    call('ZADD', RATES, destination.nextStart, group)
    return reply({ is = 'backlog' })
  end
  destination.nextStart = now + waitMs + gap
end

for scope, pause in pairs(probed) do
  pause.probe = { destination = name, slot = slot, startedAt = now }
  call('HSET', PAUSES, scope, cjson.encode(pause))
end
if call('ZADD', slotsOf(name), now + request.leaseMs, slot) == 1 then call('SREM', WANTED, name) end
local isSteady = destination.window == destination.concurrency and destination.rate == 0
  and not hasFailures and now - destination.shrunkAt > PAUSE_MS_MAX
return reply({ is = 'granted', ms = math.ceil(waitMs), isSteady = isSteady })
