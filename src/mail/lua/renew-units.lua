--- Keeps units from expiring. Each key is a sliding window; one unit per key follows `windowMs`.
--- role: adds
local windowMs = ARGV[1]
local clock = redis.call('TIME')
local now = tonumber(clock[1]) * 1000 + math.floor(tonumber(clock[2]) / 1000)
for i, key in ipairs(KEYS) do
  local unit = ARGV[i + 1]
  redis.call('ZADD', key, now, unit)
  redis.call('PEXPIRE', key, windowMs)
end
return 1
