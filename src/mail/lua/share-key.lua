--- Returns the shared secret, in hex. Stores `candidate` if there is no valid secret yet.
--- role: adds
local key, candidate = KEYS[1], ARGV[1]
local stored = redis.call('TYPE', key).ok == 'string' and redis.call('GET', key)
if stored and #stored == #candidate and not string.find(stored, '%X') then return stored end
-- After a DEL, a store that is out of memory still accepts the SET.
redis.call('DEL', key)
redis.call('SET', key, candidate)
return candidate
