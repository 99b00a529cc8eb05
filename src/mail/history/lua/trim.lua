--- Deletes and counts the events before an ID.
---
--- KEYS  the queue's `seq`, which tells Helios that this is a queue script; events, index, state
--- include ../../../client/jobs/lua/allow-oom
--- role: drains
local _, events, index, state = unpack(KEYS)
local minId = ARGV[1]
local count = redis.call('XTRIM', events, 'MINID', minId)
redis.call('XTRIM', index, 'MINID', minId)
if count > 0 then redis.call('HINCRBY', state, 'trimmed', count) end
return count
