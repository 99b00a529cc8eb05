--- Acquires or renews the lease of a webhook, and stores its subscription. Returns 0 if another
--- node holds the lease, or if the progress no longer has the SHA-1 that the caller has read.
--- include ../../../client/jobs/lua/allow-oom
--- role: drains
local state, lease = unpack(KEYS)
local id, expectedSha, owner, leaseMs, subscription = unpack(ARGV)
if (redis.call('GET', lease) or owner) ~= owner then return 0 end
if redis.sha1hex(redis.call('HGET', state, 'webhook:' .. id) or '') ~= expectedSha then return 0 end
redis.call('SET', lease, owner, 'PX', leaseMs)
redis.call('HSET', state, 'subscription:' .. id, subscription)
return 1
