--- Charges each event's `amount` to all of its rate limits, or to none if one is exceeded.
---
--- KEYS  the step key; for each limit: its counter, then its lockout key if it has a lockout;
---       optionally the processes that use the limits
--- ARGV  the step number; `exact` for exact times, `throttle` to use CL.THROTTLE, or ''; a process
---       to register or ''. For each event: its terms, or '' if they are those of the previous
---       event; a marker key or ''; then a unit name for each of its limits
--- terms a JSON list: action, amount, age in ms or false, a RepeatCheck (../charge-batcher.ts);
---       then for each limit: algorithm, max, period in ms, burst, lockout in ms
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
local KEYS, ARGV, call = KEYS, ARGV, redis.call
local hasThrottle, isExact = ARGV[2] == 'throttle', ARGV[2] == 'exact'
local action, amount, age, details

local function note(name, value)
  details = details or {}
  details[name] = value
end

local function read(command, key, ...)
  local reply = redis.pcall(command, key, ...)
  if type(reply) ~= 'table' or not reply.err then return reply end
  if reply.err:find('[Uu]nknown') then return nil end
  if reply.err:find('WRONGTYPE') or reply.err:find('not written by') then
    call('DEL', key)
    note('foreign', key)
  end
  return call(command, key, ...)
end

-- Returns the usage and the ms until there is room. If there is room, the command that charges a
-- fixed window or bucket follows, and a leaky bucket's delay.
local function checkCounter(algorithm, key, max, per, burst)
  if algorithm == 'fixed-window' then
    local used = tonumber(read('GET', key)) or 0
    local left = per - now % per
    if age and age > now % per then return -1, 0 end
    -- Valkey and Redis keep a key slightly past its expiry, so this may be the last window's count.
    local mayBeStale = used > 0 and now % per < EXPIRY_LAG_MS_MAX
    if mayBeStale and call('PTTL', key) < left / 2 then used = 0 end
    if used + amount > max and not age then return used, left end
    -- A mail limit keeps its key when its period changes, so it has to set the expiry each time.
    if isExact and used > 0 then return used, 0, {'INCRBY', key, amount} end
    return used, 0, {'SET', key, used + amount, 'PX', left}
  end

  local isLeaky = algorithm == 'leaky-bucket'
  -- A leaky bucket only spaces events, and cannot delay one that has passed.
  if isLeaky and age then return -1, 0 end
  if hasThrottle and not isLeaky then
    -- max a per ms is 1000 max a per s.
    local state = read('CL.THROTTLE', key, burst - 1, max * 1000, per, 0)
    hasThrottle = state ~= nil
    if state then
      local left = state[3]
      if left >= amount or age then
        local units = math.min(amount, left)
        return burst - left, 0, {'CL.THROTTLE', key, burst - 1, max * 1000, per, units}
      end
      -- The reply has whole seconds, but the key has the ns at which the bucket is full again.
      local fullAt = call('GET', key):match('^%d+') / 1e6
      return burst - left, math.max(1, fullAt - now - (burst - amount) * per / max)
    end
  end

  -- Buckets keep the time at which they will be full, or empty, again.
  local mostMs = isLeaky and PAUSE_MAX_MS + per or burst * per / max
  local usedMs = math.min(math.max((tonumber(read('GET', key)) or 0) - now, 0), mostMs)
  local used, neededMs = 0, usedMs + amount * per / max
  if isLeaky then
    if usedMs > PAUSE_MAX_MS then return 0, usedMs - PAUSE_MAX_MS end
  else
    -- Each charge rounds the stored time, by up to 2^-12 ms.
    local slackMs = math.min(0.001 + burst / 4096, per / max / 2)
    used = math.max(0, (usedMs - slackMs) * max / per)
    if neededMs > mostMs + slackMs and not age then return used, neededMs - mostMs end
    neededMs = math.min(neededMs, mostMs)
  end
  local write = {'SET', key, string.format('%.4f', now + neededMs), 'PX', math.ceil(neededMs)}
  return used, 0, write, isLeaky and usedMs
end

-- Returns the usage and the ms until there is room.
local function checkWindow(_, key, max, per)
  local used = read('ZCOUNT', key, now - per + 1, '+inf')
  if used + amount <= max or age then return used, 0 end
  local last = amount - max - 1
  return used, (call('ZRANGE', key, last, last, 'WITHSCORES')[2] or now) + per - now
end

-- The event's names that a sliding window has already counted.
local known
local function findRepeat(key, unit, per)
  local since = read('ZSCORE', key, unit)
  if not since or since + per <= now then return false end
  known = known or {}
  known[unit] = true
  note('isRepeat', true)
  return true
end

-- Returns false for a repeat.
local function addUnits(findsRepeat, key, unit, per, used)
  if findsRepeat and known and known[unit] then return false end
  local time = now - (age or 0)
  if not findsRepeat or call('ZADD', key, 'NX', time, unit) == 0 then
    if findsRepeat and findRepeat(key, unit, per) then return false end
    call('ZADD', key, time, unit)
  end
  -- refund-units.lua derives the same names.
  for n = 2, amount do call('ZADD', key, time, unit .. '#' .. n) end
  call('PEXPIRE', key, per)
  -- Old units do not count, so they are only removed now and then.
  if (now + used) % TRIM_INTERVAL < amount then call('ZREMRANGEBYSCORE', key, '-inf', now - per) end
  return true
end

local TERMS_FIELDS, RULE_FIELDS = 4, 5
local terms, limits

-- Handles the event whose marker is ARGV[firstArg]. Returns its list, and the next key's index.
local function take(firstArg, firstKey, repeatCheck)
  local keyAt, wait, pause, writes, usage = firstKey, 0, 0, {}, {}
  known = nil
  for i = 1, limits do
    local from = TERMS_FIELDS + (i - 1) * RULE_FIELDS
    local algorithm, max, per, burst, lockout = unpack(terms, from + 1, from + RULE_FIELDS)
    local key, lock, unit = KEYS[keyAt], KEYS[keyAt + 1], ARGV[firstArg + i]
    local isWindow = algorithm == 'sliding-window'
    local locked, used = 0, -1
    keyAt = keyAt + (lockout > 0 and 2 or 1)
    if action == 'reset' then call('DEL', key, lockout > 0 and lock or key) end
    if action == 'unlock' and lockout > 0 and call('GET', lock) == unit then call('DEL', lock) end
    if repeatCheck == 'first' and isWindow then findRepeat(key, unit, per) end
    if not (known and known[unit]) and (age or 0) < per then
      if lockout > 0 then locked = math.max(0, call('PTTL', lock)) end
      local check = isWindow and checkWindow or checkCounter
      local left, turn = locked, nil
      used = burst
      if locked == 0 or age then
        used, left, writes[i], turn = check(algorithm, key, max, per, burst)
        if left > 0 and lockout > 0 and action == 'charge' then
          locked = isExact and math.max(lockout, math.ceil(left)) or lockout
          left = math.max(left, locked)
          call('SET', lock, unit, 'PX', locked)
        elseif isExact and isWindow and used > 0 and (left == 0 or amount > 1) then
          local start = now - per + 1
          local oldest = call('ZRANGEBYSCORE', key, start, '+inf', 'WITHSCORES', 'LIMIT', 0, 1)
          note('oldestLeavesMs' .. i, oldest[2] + per - now)
        end
        if isWindow then writes[i] = {window = key, per = per} end
      elseif amount > 1 or not isExact then
        -- The lockout may end before the counter has room for this amount.
        left = math.max(locked, (select(2, check(algorithm, key, max, per, burst))))
      end
      if locked > 0 then note('lockedMs' .. i, locked) end
      if left > wait then
        if repeatCheck == 'on-add' then return take(firstArg, firstKey, 'first') end
        wait = left
        note('exceeded', i)
        note('retryMs', math.ceil(left))
      end
      if turn and turn > pause then pause = turn end
    end
    usage[i] = used
  end
  if wait == 0 and action == 'charge' then
    for i = 1, limits do
      local write, unit = writes[i], ARGV[firstArg + i]
      if write and write.window then
        local findsRepeat = repeatCheck == 'on-add'
        if not addUnits(findsRepeat, write.window, unit, write.per, usage[i]) then usage[i] = -1 end
      elseif write then
        call(unpack(write))
      end
    end
    local marker = ARGV[firstArg]
    if marker ~= '' then redis.pcall('SET', marker, '1', 'PX', MARKER_TTL_MS) end
  end
  if pause > 0 then note('pauseMs', math.ceil(pause)) end
  usage[limits + 1], details = details, nil
  return usage, keyAt
end

local reply = {0, 0, now}
local at, keyAt, repeatCheck = 4, 2, nil
while ARGV[at] do
  if ARGV[at] ~= '' then
    terms = cjson.decode(ARGV[at])
    action, amount, age, repeatCheck = terms[1], terms[2], terms[3], terms[4]
    limits = (#terms - TERMS_FIELDS) / RULE_FIELDS
  end
  reply[#reply + 1], keyAt = take(at + 1, keyAt, repeatCheck)
  at = at + 2 + limits
end

local nodesKey, node = KEYS[keyAt], ARGV[3]
if node ~= '' then
  -- A full store may refuse this, but not the checks.
  redis.pcall('ZADD', nodesKey, now, node)
  call('ZREMRANGEBYSCORE', nodesKey, '-inf', now - NODE_TTL_MS)
  call('PEXPIRE', nodesKey, NODE_TTL_MS)
end
reply[1], reply[2] = hasThrottle and 1 or 0, nodesKey and call('ZCARD', nodesKey) or 0
return done(cjson.encode(reply))
