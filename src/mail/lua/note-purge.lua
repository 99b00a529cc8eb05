--- Stores the time of a login's purge, even in a full store: the purge must be able to free memory.
--- include ../../client/jobs/lua/allow-oom
--- role: drains
local purgeTime, now, keepMs = KEYS[1], ARGV[1], ARGV[2]
return redis.call('SET', purgeTime, now, 'PX', keepMs)
