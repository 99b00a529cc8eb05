--- Lets a script run when the store is out of memory. A store only refuses a script whose first
--- write needs memory, so the first write deletes a key that never exists. Unlike the `allow-oom`
--- flag, this also works on Redis 6.2. KEYS[1] must have a hash tag.
local taggedKey = KEYS[1]
redis.call('DEL', taggedKey .. ':allow-oom')
