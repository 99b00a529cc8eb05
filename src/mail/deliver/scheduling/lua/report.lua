--- Adjusts a destination's concurrency window and pauses after one delivery. The request and the
--- reply are DeliveryFeedback and ReportReply of slot-store.ts.
--- include destination
local name, slot, signal = request.limits.name, request.slot, request.signal
local destination, others = loadDestination(request.limits), countOthers(name, slot)
if request.releases then call('ZREM', slotsOf(name), slot) end
-- If these servers are paused, the other connections are to other servers of the same provider.
local isOverLimit = signal == 'refused' and others > 0
  and not call('ZSCORE', PAUSED, request.failed)
local answer = { isOverLimit = isOverLimit, pauseMs = 0 }

local function shrink(window)
  destination.window = math.max(1, window)
  destination.successes, destination.shrunkAt, destination.reason = 0, now, request.reason
  call('ZADD', THROTTLED, now + DESTINATION_TTL_MS, name)
end

-- The window grows by one per success until it has had to shrink, then by one per full window.
local function grow()
  if now - destination.shrunkAt < COOLDOWN_MS then return end
  destination.successes = destination.successes + 1
  if destination.reason ~= '' and destination.successes < destination.window then return end
  destination.successes = 0
  destination.window = math.min(destination.window + 1, destination.concurrency)
  if destination.window == destination.concurrency then
    destination.reason = ''
    call('ZREM', THROTTLED, name)
  end
end

local function countFailure(scope)
  local pause = readRecord(PAUSES, scope) or { failures = 0, round = 0, startedAt = 0, endsAt = 0 }
  pause.failures, pause.reason = pause.failures + 1, request.reason
  -- Deliveries that were under way when the pause began do not prolong it.
  local isPaused = now >= pause.startedAt and now < pause.endsAt
  if pause.failures >= request.threshold and not isPaused then
    answer.pauseMs = math.min(request.firstPauseMs * 2 ^ pause.round, request.longestPauseMs)
    pause.round, pause.startedAt, pause.endsAt = pause.round + 1, now, now + answer.pauseMs
    call('ZADD', PAUSED, now + PAUSE_TTL_MS, scope)
  end
  call('HSET', PAUSES, scope, cjson.encode(pause))
  call('ZADD', PAUSE_EXPIRY, now + PAUSE_TTL_MS, scope)
  return pause.round > 0
end

for _, scope in ipairs(request.healthy) do
  if call('HDEL', PAUSES, scope) == 1 then
    call('ZREM', PAUSE_EXPIRY, scope)
    if call('ZREM', PAUSED, scope) == 1 then answer.resumed = scope end
  end
end
for _, scope in ipairs(request.scopes) do
  local pause = readRecord(PAUSES, scope)
  if pause and pause.probe and pause.probe.slot == slot then
    pause.probe = nil
    call('HSET', PAUSES, scope, cjson.encode(pause))
  end
end

if signal == 'answered' then
  grow()
elseif isOverLimit then
  shrink(math.min(destination.window - 1, others))
else
  local isPaused = request.failed and countFailure(request.failed)
  if signal == 'unreachable' and isPaused then
    -- The pause protects the servers now. When they are back, delivery starts as for new servers.
    local initial = math.min(INITIAL_WINDOW, destination.concurrency)
    destination.window = math.max(destination.window, initial)
    destination.shrunkAt, destination.reason = now, ''
    call('ZREM', THROTTLED, name)
  elseif signal == 'unreachable' or signal == 'refused' or signal == 'throttled' then
    shrink(destination.window - 1)
  end
end
saveDestination(name, destination)
return done(cjson.encode(answer))
