--- Replaces the log of changed overrides (put-override.lua) with a nonce, even in a full store.
--- include ../../client/jobs/lua/allow-oom
--- role: drains
local overrides, nonce = KEYS[1], ARGV[1]
if redis.call('HEXISTS', overrides, 'version') == 0 then return 0 end
return redis.call('HSET', overrides, 'version', nonce)
