--- Deletes and counts the events before an ID. A full store allows this, since XTRIM comes first.
---
--- KEYS  the queue's `seq`, which tells Helios that this is a queue script; events, index, state
local _, events, index, state = unpack(KEYS)
local minId = ARGV[1]
local count = redis.call('XTRIM', events, 'MINID', minId)
redis.call('XTRIM', index, 'MINID', minId)
if count > 0 then redis.call('HINCRBY', state, 'trimmed', count) end
return count
