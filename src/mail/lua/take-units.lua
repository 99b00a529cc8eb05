--- Charges each event's `amount` to all of its rate limits, or to none if one is exceeded.
---
--- KEYS  the step key; for each limit: its counter, then its lockout key if it has a lockout
--- ARGV  the step number; 1 if the store has CL.THROTTLE
---       for each event: amount, age in ms or '', marker key or '', number of limits
---         for each of its limits: unit name, algorithm, max, period in ms, burst, lockout in ms
---
--- An event with an age was admitted during an outage. It is charged even beyond its limits.
--- A marker is set if its event is charged. It is not in KEYS, because an ACL that denies markers
--- must not stop the check.
---
--- Returns a JSON list: whether CL.THROTTLE is available, and a list per event:
---   1. the index of the exceeded limit, or 0 for none
---   2. the ms until that limit has room
---   3. the ms by which to delay the client
---   4. a key that held foreign data and was deleted, or ''
---   5. 1 if a unit was a duplicate
---   6. the time of the event
---   then for each limit: its usage before the event or -1 if unknown, and the rest of its lockout
---
--- A unit that is already in a sliding window is not charged again, to that limit or to later ones.
--- include limit-step
--- role: adds
local hasThrottle = ARGV[2] == '1'
local amount, age, foreign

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

-- Each returns the usage, and then the ms until there is room, or 0 and what takes the units.
local check = {}

check['sliding-window'] = function(key, max, per, _, unit)
  local used = redis.call('ZCARD', key)
  -- Old units are only removed if they matter, or now and then.
  if used + amount > max or used % 8 == 7 then
    used = used - redis.call('ZREMRANGEBYSCORE', key, '-inf', now - per)
  elseif used > 0 then
    used = used - redis.call('ZCOUNT', key, '-inf', now - per)
  end
  if used + amount > max and not age then
    local last = used + amount - max - 1
    return used, (redis.call('ZRANGE', key, last, last, 'WITHSCORES')[2] or now) + per - now
  end
  return used, 0, function()
    local time = now - (age or 0)
    redis.call('ZADD', key, time, unit)
    -- refund-units.lua derives the same names.
    for n = 2, amount do redis.call('ZADD', key, time, unit .. '#' .. n) end
    redis.call('PEXPIRE', key, per)
  end
end

check['fixed-window'] = function(key, max, per)
  local used = tonumber(read('GET', key)) or 0
  local left = per - now % per
  if age and age > now % per then return -1, 0 end
  if used + amount > max and not age then return used, left end
  return used, 0, function() redis.call('SET', key, used + amount, 'PX', left) end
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
    local left = state[3]
    if left < amount and not age then return burst - left, ask(amount)[4] * 1000 end
    return burst - left, 0, function() ask(math.min(amount, left)) end
  end
  hasThrottle = false
  local fullMs = burst * per / max
  local usedMs = ahead(key, fullMs)
  local used, neededMs = math.floor(usedMs * max / per + 0.5), usedMs + amount * per / max
  if neededMs > fullMs + 0.001 and not age then return used, neededMs - fullMs end
  return used, 0, keep(key, math.min(neededMs, fullMs))
end

check['leaky-bucket'] = function(key, max, per)
  -- This algorithm only spaces events, and cannot delay one that has passed.
  if age then return -1, 0 end
  local turn = ahead(key, PAUSE_MAX_MS + per)
  if turn > PAUSE_MAX_MS then return 0, turn - PAUSE_MAX_MS end
  return 0, 0, keep(key, turn + amount * per / max), turn
end

local EVENT_ARGS, LIMIT_ARGS = 4, 6
local at, keyAt = 3, 2
-- Handles one event, and advances `at` and `keyAt` to the next.
local function take()
  local marker, limits = ARGV[at + 2], tonumber(ARGV[at + 3])
  local exceeded, wait, pause, takes, known, counters = 0, 0, 0, {}, {}, {}
  amount, age, foreign = tonumber(ARGV[at]), tonumber(ARGV[at + 1]), ''
  at = at + EVENT_ARGS
  for i = 1, limits do
    local unit, algorithm = ARGV[at], ARGV[at + 1]
    local max, per, burst = tonumber(ARGV[at + 2]), tonumber(ARGV[at + 3]), tonumber(ARGV[at + 4])
    local lockout, locked, used = tonumber(ARGV[at + 5]), 0, -1
    local key, lock = KEYS[keyAt], KEYS[keyAt + 1]
    at, keyAt = at + LIMIT_ARGS, keyAt + (lockout > 0 and 2 or 1)
    if algorithm == 'sliding-window' then
      local since = read('ZSCORE', key, unit)
      if since and since + per > now then known[unit] = true end
    end
    if not known[unit] and (age or 0) < per then
      if lockout > 0 then locked = math.max(0, redis.call('PTTL', lock)) end
      local left, use, turn = locked, nil, 0
      used = burst
      if locked == 0 or age then
        used, left, use, turn = check[algorithm](key, max, per, burst, unit)
        if left > 0 and lockout > 0 then
          redis.call('SET', lock, 1, 'PX', lockout)
          left, locked = lockout, lockout
        end
      end
      if left > wait then exceeded, wait = i, left end
      pause = math.max(pause, turn or 0)
      takes[#takes + 1] = use
    end
    counters[2 * i - 1], counters[2 * i] = used, locked
  end
  if exceeded == 0 then
    for _, use in ipairs(takes) do use() end
    if marker ~= '' then redis.pcall('SET', marker, 1, 'PX', MARKER_TTL_MS) end
  end
  local isRepeat, time = next(known) and 1 or 0, now - (age or 0)
  return {exceeded, math.ceil(wait), math.ceil(pause), foreign, isRepeat, time, unpack(counters)}
end

local taken = {}
while at <= #ARGV do taken[#taken + 1] = take() end
return done(cjson.encode({hasThrottle and 1 or 0, unpack(taken)}))
