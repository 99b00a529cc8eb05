--- Stores an override of a limit, or deletes it if the value is empty.
--- role: adds
local overrides = KEYS[1]
local field, value, version = ARGV[1], ARGV[2], ARGV[3]
if value == '' then
  redis.call('HDEL', overrides, field)
else
  redis.call('HSET', overrides, field, value)
end
redis.call('HSET', overrides, 'version', version)
return 1
