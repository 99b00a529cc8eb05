--- Removes a node from the registry. Returns 1, 0 if the node is running, or -1 if it is unknown.
--- include own
--- role: drains
local NODES, WANTED = KEYS[1], KEYS[2]
local id = ARGV[1]
own(NODES, 'hash')
own(WANTED, 'hash')
local record = call('HGET', NODES, id)
if not record then return -1 end
if tonumber(string.match(record, '^%d+') or 0) > now then return 0 end
call('HDEL', NODES, id)
call('HDEL', WANTED, id)
return 1
