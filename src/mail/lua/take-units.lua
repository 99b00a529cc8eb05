--- Charges each event's `amount` to all of its rate limits, or to none if one is exceeded.
---
--- KEYS  for each limit: its counter, then its lockout key if it has a lockout
--- ARGV  1 if the store has CL.THROTTLE
---       for each event: amount, deadline or 0, number of limits
---         for each of its limits: unit name, algorithm, max, period in ms, burst, lockout in ms
---
--- Returns the time, whether CL.THROTTLE is available, and a list per event:
---   1. the index of the exceeded limit, 0 for none, or -1 if the deadline has passed
---   2. the ms until that limit has room
---   3. the ms by which to delay the client
---   4. a key that held foreign data and was deleted, or ''
---   5. 1 if a unit was a duplicate
---
--- A unit that is already in a sliding window is not charged again, to that limit or to later ones.
--- Without a sliding window, a unit may be charged twice after a lost reply.
--- role: adds
local clock = redis.call('TIME')
local now = tonumber(clock[1]) * 1000 + math.floor(tonumber(clock[2]) / 1000)
local hasThrottle = ARGV[1] == '1'
local amount, foreign

local function read(command, key, ...)
  local reply = redis.pcall(command, key, ...)
  if type(reply) ~= 'table' or not reply.err then return reply end
  if reply.err:find('[Uu]nknown') then return nil end
  if reply.err:find('WRONGTYPE') or reply.err:find('not written by') then
    redis.call('DEL', key)
    foreign = key
  end
  return redis.call(command, key, ...)
end

-- Each returns the ms until there is room, or 0 and what takes the units.
local check = {}

check['sliding-window'] = function(key, max, per, _, unit)
  local used = redis.call('ZCARD', key)
  -- Old units are only removed if they matter, or now and then.
  if used + amount > max or used % 8 == 7 then
    redis.call('ZREMRANGEBYSCORE', key, '-inf', now - per)
    used = redis.call('ZCARD', key)
  end
  if used + amount > max then
    local last = math.min(amount, used + amount - max) - 1
    return (redis.call('ZRANGE', key, last, last, 'WITHSCORES')[2] or now) + per - now
  end
  return 0, function()
    redis.call('ZADD', key, now, unit)
    -- singleUnits() in limits.ts derives the same names.
    for n = 2, amount do redis.call('ZADD', key, now, unit .. '#' .. n) end
    redis.call('PEXPIRE', key, per)
  end
end

check['fixed-window'] = function(key, max, per)
  local used = (tonumber(read('GET', key)) or 0) + amount
  local left = per - now % per
  if used > max then return left end
  return 0, function() redis.call('SET', key, used, 'PX', left) end
end

-- Buckets keep the time at which they will be full, or empty, again.
local function ahead(key, most)
  return math.min(math.max((tonumber(read('GET', key)) or 0) - now, 0), most)
end
local function keep(key, ms)
  return function() redis.call('SET', key, string.format('%.4f', now + ms), 'PX', math.ceil(ms)) end
end

check['token-bucket'] = function(key, max, per, burst)
  -- max a per ms is 1000 max a per s.
  local function ask(units) return read('CL.THROTTLE', key, burst - 1, max * 1000, per, units) end
  local state = hasThrottle and ask(0)
  if state then
    if state[3] < amount then return ask(amount)[4] * 1000 end
    return 0, function() ask(amount) end
  end
  hasThrottle = false
  local full = burst * per / max
  local used = ahead(key, full) + amount * per / max
  if used > full + 0.001 then return used - full end
  return 0, keep(key, used)
end

check['leaky-bucket'] = function(key, max, per)
  local turn = ahead(key, PAUSE_MAX_MS + per)
  if turn > PAUSE_MAX_MS then return turn - PAUSE_MAX_MS end
  return 0, keep(key, turn + amount * per / max), turn
end

local EVENT_ARGS, LIMIT_ARGS = 3, 6
local at, keyAt = 2, 1
-- Handles one event, and advances `at` and `keyAt` to the next.
local function take()
  local deadline, limits = tonumber(ARGV[at + 1]), tonumber(ARGV[at + 2])
  local isLate = deadline > 0 and now > deadline
  local exceeded, wait, pause, takes, known = 0, 0, 0, {}, {}
  amount, foreign = tonumber(ARGV[at]), ''
  at = at + EVENT_ARGS
  for i = 1, limits do
    local unit, algorithm = ARGV[at], ARGV[at + 1]
    local max, per, burst = tonumber(ARGV[at + 2]), tonumber(ARGV[at + 3]), tonumber(ARGV[at + 4])
    local lockout, locked = tonumber(ARGV[at + 5]), 0
    local key, lock = KEYS[keyAt], KEYS[keyAt + 1]
    at, keyAt = at + LIMIT_ARGS, keyAt + (lockout > 0 and 2 or 1)
    if not isLate and algorithm == 'sliding-window' then
      local since = read('ZSCORE', key, unit)
      if since and since + per > now then known[unit] = true end
    end
    if not isLate and not known[unit] then
      if lockout > 0 then locked = redis.call('PTTL', lock) end
      local left, use, turn = locked, nil, 0
      if locked <= 0 then
        left, use, turn = check[algorithm](key, max, per, burst, unit)
        if left > 0 and lockout > 0 then
          redis.call('SET', lock, 1, 'PX', lockout)
          left = lockout
        end
      end
      if left > wait then exceeded, wait = i, left end
      pause = math.max(pause, turn or 0)
      takes[#takes + 1] = use
    end
  end
  if isLate then return {-1, 0, 0, ''} end
  if exceeded == 0 then
    for _, use in ipairs(takes) do use() end
  end
  return {exceeded, math.ceil(wait), math.ceil(pause), foreign, next(known) and 1 or 0}
end

local taken = {}
while at <= #ARGV do taken[#taken + 1] = take() end
return {now, hasThrottle and 1 or 0, unpack(taken)}
