--- Keeps units from expiring. Each key after the step key is a sliding window, and one unit per
--- window follows `windowMs`.
--- include ../../client/limits/lua/limit-step
--- role: adds
local windowMs = ARGV[2]
for i = 2, #KEYS do
  local window, unit = KEYS[i], ARGV[i + 1]
  redis.call('ZADD', window, now, unit)
  redis.call('PEXPIRE', window, windowMs)
end
return done('1')
