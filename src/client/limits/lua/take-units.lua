--- Charges each event's `amount` to all of its rate limits, or to none if one is exceeded.
---
--- KEYS  the step key; for each limit: its counter, then its lockout key if it has a lockout;
---       optionally the processes that use the limits
--- ARGV  the step number; 1 to use CL.THROTTLE; 1 for exact times; a process to register or ''
---       for each event: its terms, or '' if they are those of the previous event; then a unit name
---       for each of its limits
--- terms action, amount, age in ms or '', marker key or '', number of limits
---       for each limit: algorithm, max, period in ms, burst, lockout in ms
---
--- The action `read` only answers what `charge` would, and `reset` deletes counters and lockouts.
--- `unlock` ends the lockouts that its units have started.
--- An event with an age was admitted during an outage. It is charged even beyond its limits.
--- A marker is set if its event is charged. It is not in KEYS, because an ACL that denies markers
--- must not stop the check.
---
--- Returns a JSON list: whether CL.THROTTLE is available, the number of processes, the time, and a
--- list for each event. That has the usage of each limit before the event, or -1 if it is unknown,
--- and then any EventDetails (../charge-batcher.ts). A token bucket's usage may be fractional.
---
--- With exact times, a lockout lasts until its counter has room, so that no second one follows.
--- A unit that is already in a sliding window is not charged again, to that limit or to later ones.
--- include limit-step
--- role: adds
local hasThrottle, isExact = ARGV[2] == '1', ARGV[3] == '1'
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
  -- Valkey and Redis keep a key slightly past its expiry, so this may be the last window's count.
  local mayBeStale = used > 0 and now % per < EXPIRY_LAG_MS_MAX
  if mayBeStale and redis.call('PTTL', key) < left / 2 then used = 0 end
  if used + amount > max and not age then return used, left end
  return used, 0, function()
    -- A mail limit keeps its key when its period changes, so it has to set the expiry each time.
    if isExact and used > 0 then return redis.call('INCRBY', key, amount) end
    redis.call('SET', key, used + amount, 'PX', left)
  end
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
  -- Each charge rounds the stored time, by up to 2^-12 ms.
  local slackMs = math.min(0.001 + burst / 4096, per / max / 2)
  local used = math.max(0, (usedMs - slackMs) * max / per)
  local neededMs = usedMs + amount * per / max
  if neededMs > fullMs + slackMs and not age then return used, neededMs - fullMs end
  return used, 0, keep(key, math.min(neededMs, fullMs))
end

check['leaky-bucket'] = function(key, max, per)
  -- This algorithm only spaces events, and cannot delay one that has passed.
  if age then return -1, 0 end
  local turn = ahead(key, PAUSE_MAX_MS + per)
  if turn > PAUSE_MAX_MS then return 0, turn - PAUSE_MAX_MS end
  return 0, 0, keep(key, turn + amount * per / max), turn
end

local function oldestLeavesIn(key, per)
  local start = now - per + 1
  local oldest = redis.call('ZRANGEBYSCORE', key, start, '+inf', 'WITHSCORES', 'LIMIT', 0, 1)
  return (oldest[2] or now) + per - now
end

local TERMS_ARGS, RULE_ARGS = 5, 5
local at, keyAt = 5, 2
local action, marker, rules

local function readTerms()
  action, marker, rules = ARGV[at], ARGV[at + 3], {}
  amount, age = tonumber(ARGV[at + 1]), tonumber(ARGV[at + 2])
  local limits = tonumber(ARGV[at + 4])
  at = at + TERMS_ARGS
  for i = 1, limits do
    local algorithm, max, per, burst, lockout = unpack(ARGV, at, at + RULE_ARGS - 1)
    rules[i] = {algorithm, tonumber(max), tonumber(per), tonumber(burst), tonumber(lockout)}
    at = at + RULE_ARGS
  end
end

local details
local function note(name, value)
  details = details or {}
  details[name] = value
end

-- Handles one event, and advances `at` and `keyAt` to the next.
local function take()
  if ARGV[at] == '' then at = at + 1 else readTerms() end
  local wait, pause, takes, usage, known = 0, 0, {}, {}, nil
  details, foreign = nil, nil
  for i = 1, #rules do
    local unit, rule = ARGV[at], rules[i]
    local algorithm, max, per, burst, lockout = rule[1], rule[2], rule[3], rule[4], rule[5]
    local key, lock, isWindow = KEYS[keyAt], KEYS[keyAt + 1], algorithm == 'sliding-window'
    local locked, used = 0, -1
    at, keyAt = at + 1, keyAt + (lockout > 0 and 2 or 1)
    if action == 'reset' then redis.call('DEL', key, lockout > 0 and lock or key) end
    if action == 'unlock' and lockout > 0 and redis.call('GET', lock) == unit then
      redis.call('DEL', lock)
    end
    local since = isWindow and read('ZSCORE', key, unit)
    if since and since + per > now then
      known = known or {}
      known[unit] = true
      note('isRepeat', true)
    end
    if not (known and known[unit]) and (age or 0) < per then
      if lockout > 0 then locked = math.max(0, redis.call('PTTL', lock)) end
      local left, use, turn = locked, nil, 0
      used = burst
      if locked == 0 or age then
        used, left, use, turn = check[algorithm](key, max, per, burst, unit)
        if left > 0 and lockout > 0 and action == 'charge' then
          locked = isExact and math.max(lockout, math.ceil(left)) or lockout
          left = math.max(left, locked)
          redis.call('SET', lock, unit, 'PX', locked)
        elseif isExact and isWindow and used > 0 and left == 0 then
          note('oldestLeavesMs' .. i, oldestLeavesIn(key, per))
        end
      elseif amount > 1 or not isExact then
        -- The lockout may end before the counter has room for this amount.
        left = math.max(locked, (select(2, check[algorithm](key, max, per, burst, unit))))
      end
      if locked > 0 then note('lockedMs' .. i, locked) end
      if left > wait then
        wait = left
        note('exceeded', i)
        note('retryMs', math.ceil(left))
      end
      if turn and turn > pause then pause = turn end
      takes[#takes + 1] = use
    end
    usage[i] = used
  end
  if wait == 0 and action == 'charge' then
    for i = 1, #takes do takes[i]() end
    if marker ~= '' then redis.pcall('SET', marker, 1, 'PX', MARKER_TTL_MS) end
  end
  if pause > 0 then note('pauseMs', math.ceil(pause)) end
  if foreign then note('foreign', foreign) end
  usage[#rules + 1] = details
  return usage
end

local taken = {}
while at <= #ARGV do taken[#taken + 1] = take() end
local nodesKey, node = KEYS[keyAt], ARGV[4]
if node ~= '' then
  -- A full store may refuse this, but not the checks.
  redis.pcall('ZADD', nodesKey, now, node)
  redis.call('ZREMRANGEBYSCORE', nodesKey, '-inf', now - NODE_TTL_MS)
  redis.call('PEXPIRE', nodesKey, NODE_TTL_MS)
end
local nodes = nodesKey and redis.call('ZCARD', nodesKey) or 0
return done(cjson.encode({hasThrottle and 1 or 0, nodes, now, unpack(taken)}))
