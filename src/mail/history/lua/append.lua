--- Appends events that belong to no queue step, once. KEYS the stream, and a marker that is unique
--- to these events; ARGV the stream's length limit or 0, then the events.
--- role: adds
local stream, marker, lengthMax = KEYS[1], KEYS[2], ARGV[1]
local MARKER_TTL_MS = 360000
if not redis.call('SET', marker, 1, 'NX', 'PX', MARKER_TTL_MS) then return end
for at = 2, #ARGV do redis.call('XADD', stream, '*', 'event', ARGV[at]) end
if lengthMax ~= '0' then redis.call('XTRIM', stream, 'MAXLEN', lengthMax) end
