--- Replaces the progress of a webhook unless another node has changed it, and releases the lease.
--- include ../../../client/jobs/lua/allow-oom
--- role: drains
local state, lease = unpack(KEYS)
local field, expectedSha, owner, progress = unpack(ARGV)
if redis.sha1hex(redis.call('HGET', state, field) or '') == expectedSha then
  redis.call('HSET', state, field, progress)
end
if redis.call('GET', lease) == owner then redis.call('DEL', lease) end
