--- Extends a lock, or releases it if `ttlMs` is 0. Returns 0 if the lock is lost.
--- role: drains
local LOCK = KEYS[1]
local expected, ttlMs = ARGV[1], ARGV[2]
if redis.call('GET', LOCK) ~= expected then return 0 end
if ttlMs == '0' then redis.call('DEL', LOCK) else redis.call('PEXPIRE', LOCK, ttlMs) end
return 1
