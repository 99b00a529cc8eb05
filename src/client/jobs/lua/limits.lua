--- Limits: `<concurrency> <capacity> <refill per second>`, each a number or `-`. The scope '' is
--- the queue, ' enqueue' its enqueue rate, and ' group' the default for each group.
local spending = {}
-- How many of count more jobs the limits allow, and when to look again if that is not enough.
local function room(scope, limit, active, count)
  spending[scope] = nil
  if not limit then return count end
  local most, capacity, refill = match(limit, '^(%S+) (%S+) (%S+)$')
  most, capacity, refill = tonumber(most or ''), tonumber(capacity or ''), tonumber(refill or '')
  if most and most - active < count then
    count = most - active
    -- The end of a lease ends the wait. Limits may change before.
    if count < 1 then return 0, now + 5000 end
  end
  if not capacity or not refill then return count end
  -- The time at which the rate is unused again moves by a gap for each job. It is too far away if
  -- the clock was set back.
  local gap = 1000 / refill
  local window = capacity * gap
  local used = tonumber(call('ZSCORE', RATES, scope) or 0)
  used = math.min(math.max(used, now), now + window)
  spending[scope] = { used, gap }
  local free = math.floor((now + window - used) / gap + 1e-6)
  return math.min(free, count), math.ceil(used + (free + 1) * gap - window)
end
local function spend(scope, count)
  local rate = spending[scope]
  if not rate or count == 0 then return end
  for _, old in ipairs(call('ZRANGEBYSCORE', RATES, '-inf', now, 'LIMIT', 0, 2)) do
    call('ZREM', RATES, old)
  end
  call('ZADD', RATES, rate[1] + count * rate[2], scope)
end
