--- Records a delivery attempt. Returns the ms that are left to wait, or 0 if the mail passes.
--- role: adds
local passed, attempt = KEYS[1], KEYS[2]
local delayMs, attemptTtlMs, passedTtlMs = tonumber(ARGV[1]), ARGV[2], ARGV[3]
local clock = redis.call('TIME')
local now = tonumber(clock[1]) * 1000 + math.floor(tonumber(clock[2]) / 1000)
if redis.call('PEXPIRE', passed, passedTtlMs) == 1 then return 0 end
local first = tonumber(redis.call('GET', attempt))
if not first then redis.call('SET', attempt, now, 'PX', attemptTtlMs) end
local left = (first or now) + delayMs - now
if left > 0 then return left end
redis.call('SET', passed, 1, 'PX', passedTtlMs)
redis.call('DEL', attempt)
return 0
