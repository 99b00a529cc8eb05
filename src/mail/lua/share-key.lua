--- KEYS key; ARGV the key to take if there is none, in hex. Returns the one that counts.
local stored = redis.call('TYPE', KEYS[1]).ok == 'string' and redis.call('GET', KEYS[1])
if stored and #stored == #ARGV[1] and not string.find(stored, '%X') then return stored end
-- After a DEL, a store that is out of memory still accepts the SET.
redis.call('DEL', KEYS[1])
redis.call('SET', KEYS[1], ARGV[1])
return ARGV[1]
