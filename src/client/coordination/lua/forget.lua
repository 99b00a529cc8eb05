--- KEYS nodes, wanted; ARGV id. Returns 1, or 0 if the node runs, or -1 if it is not known.
--- include own
own(KEYS[1], 'hash')
own(KEYS[2], 'hash')
local record = call('HGET', KEYS[1], ARGV[1])
if not record then return -1 end
if tonumber(string.match(record, '^%d+') or 0) > now then return 0 end
call('HDEL', KEYS[1], ARGV[1])
call('HDEL', KEYS[2], ARGV[1])
return 1
