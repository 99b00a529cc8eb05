--- Remembers a report. Returns 1 if it is new, also when the same call is repeated.
--- role: adds
local counted, callMarker = KEYS[1], KEYS[2]
local subject, keepMs, max = ARGV[1], tonumber(ARGV[2]), tonumber(ARGV[3])
local MARKER_TTL_MS = 360000
local now = redis.call('TIME')[1] * 1000
if redis.call('ZADD', counted, 'NX', string.format('%.0f', now), subject) == 1 then
  redis.call('SET', callMarker, 1, 'PX', MARKER_TTL_MS)
  redis.call('ZREMRANGEBYSCORE', counted, '-inf', string.format('%.0f', now - keepMs))
  redis.call('ZREMRANGEBYRANK', counted, 0, -max - 1)
  redis.call('PEXPIRE', counted, ARGV[2])
end
return redis.call('EXISTS', callMarker)
