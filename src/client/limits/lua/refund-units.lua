--- Settles a refund or a message once: the first call records its outcome and refunds the units,
--- and later calls change nothing. Returns the recorded outcome. Lockouts are never touched.
---
--- KEYS the outcome, then the counter of each unit. ARGV the outcome, its ms to live, then for each
--- unit its name, algorithm, max, ms, its time (Charge.refundableAt), and its amount. Older units
--- come first.
--- role: adds
local outcomeKey, outcome, outcomeTtlMs = KEYS[1], ARGV[1], ARGV[2]
local FIRST_UNIT, UNIT_FIELDS = 3, 6
if not redis.call('SET', outcomeKey, outcome, 'NX', 'PX', outcomeTtlMs) then
  return redis.call('GET', outcomeKey)
end
local clock = redis.call('TIME')
local now = tonumber(clock[1]) * 1000 + math.floor(tonumber(clock[2]) / 1000)

-- A bucket stores the time at which it is full again: in ms, or in ns if CL.THROTTLE wrote it.
local function refill(key, ms)
  local fullAt = tonumber((redis.call('GET', key) or ''):match('^[%d.]+') or '')
  if not fullAt or ms <= 0 then return end
  local isNanoseconds = fullAt > 1e16
  fullAt = math.floor((isNanoseconds and fullAt / 1e6 or fullAt) - ms)
  if fullAt <= now then return redis.call('DEL', key) end
  local state = string.format('%.0f', fullAt) .. (isNanoseconds and '000000' or '')
  redis.call('SET', key, state, 'PX', fullAt - now)
end

local buckets, refillMs = {}, {}
local at = FIRST_UNIT
for i = 2, #KEYS do
  local key = KEYS[i]
  local unit, algorithm, max, per, refundableAt, amount = unpack(ARGV, at, at + UNIT_FIELDS - 1)
  at = at + UNIT_FIELDS
  if algorithm == 'sliding-window' then
    redis.call('ZREM', key, unit)
    for n = 2, tonumber(amount) do redis.call('ZREM', key, unit .. '#' .. n) end
  elseif algorithm == 'fixed-window' then
    local isSameWindow = math.floor(refundableAt / per) == math.floor(now / per)
    local used = isSameWindow and tonumber(redis.call('GET', key)) or 0
    if used > 0 then redis.call('DECRBY', key, math.min(used, tonumber(amount))) end
  else
    if not refillMs[key] then
      buckets[#buckets + 1] = key
      -- What the bucket has regained since is not refunded a second time.
      refillMs[key] = math.min(refundableAt - now, 0)
    end
    refillMs[key] = refillMs[key] + amount * per / max
  end
end
for _, key in ipairs(buckets) do refill(key, refillMs[key]) end
return outcome
