--- Records the rules of a limiter, each with its expiry as the score.
---
--- KEYS the rules. ARGV their ms to live, then each rule as JSON.
--- role: adds
local rulesKey, ttlMs = KEYS[1], tonumber(ARGV[1])
local now = redis.call('TIME')
now = now[1] * 1000 + math.floor(now[2] / 1000)
for i = 2, #ARGV do redis.call('ZADD', rulesKey, now + ttlMs, ARGV[i]) end
redis.call('ZREMRANGEBYSCORE', rulesKey, '-inf', now)
if redis.call('PTTL', rulesKey) < ttlMs then redis.call('PEXPIRE', rulesKey, ARGV[1]) end
