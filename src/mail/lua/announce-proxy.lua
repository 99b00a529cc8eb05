--- Tells the nodes that a proxy with lists.secret runs. The key of another proxy says so too, so
--- it stays.
--- role: adds
local key, marker, leaseMs, keyLength = KEYS[1], ARGV[1], ARGV[2], tonumber(ARGV[3])
local stored = redis.call('TYPE', key).ok == 'string' and redis.call('GET', key)
if stored and #stored == keyLength and not string.find(stored, '%X') then return 0 end
-- After a DEL, a store that is out of memory still accepts the SET.
redis.call('DEL', key)
redis.call('SET', key, marker, 'PX', leaseMs)
return 1
