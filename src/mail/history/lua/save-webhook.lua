--- Replaces the progress of a webhook unless another node has changed it, deletes the unsent
--- failures that it is done with, and releases the lease.
--- include ../../../client/jobs/lua/allow-oom
--- role: drains
local state, lease, unsent = unpack(KEYS)
local id, expectedSha, owner, progress = unpack(ARGV, 1, 4)
local FIRST_FAILURE = 5
if redis.sha1hex(redis.call('HGET', state, 'webhook:' .. id) or '') == expectedSha then
  redis.call('HSET', state, 'webhook:' .. id, progress)
end
if ARGV[FIRST_FAILURE] then redis.call('XDEL', unsent, unpack(ARGV, FIRST_FAILURE)) end
if redis.call('HEXISTS', state, 'unsent:' .. id) == 1 and redis.call('XLEN', unsent) == 0 then
  redis.call('DEL', unsent)
  redis.call('HDEL', state, 'unsent:' .. id)
end
if redis.call('GET', lease) == owner then redis.call('DEL', lease) end
