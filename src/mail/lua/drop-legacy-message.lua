--- Deletes a message from the queue of version 0.1.0. Returns 1 if it was there.
--- include ../../client/jobs/lua/allow-oom
--- role: drains
local PENDING, FAILED, LEASED, OWNERS, ATTEMPTS = unpack(KEYS, 1, 5)
local FIRST_MESSAGE_KEY = 6
local id = ARGV[1]
local found = 0
for _, key in ipairs({ PENDING, FAILED, LEASED }) do found = found + redis.call('ZREM', key, id) end
for _, key in ipairs({ OWNERS, ATTEMPTS }) do found = found + redis.call('HDEL', key, id) end
for i = FIRST_MESSAGE_KEY, #KEYS do redis.call('DEL', KEYS[i]) end
return found > 0 and 1 or 0
