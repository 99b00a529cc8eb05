--- KEYS pending, failed, leased, owners, attempts, those of the message; ARGV id.
local found = 0
for i = 1, 3 do found = found + redis.call('ZREM', KEYS[i], ARGV[1]) end
for i = 4, 5 do found = found + redis.call('HDEL', KEYS[i], ARGV[1]) end
for i = 6, #KEYS do redis.call('DEL', KEYS[i]) end
return found > 0 and 1 or 0
