--- Appends events that belong to no queue step. KEYS the stream; ARGV its length limit or 0, then
--- the events.
--- role: adds
local stream, lengthMax = KEYS[1], ARGV[1]
for at = 2, #ARGV do redis.call('XADD', stream, '*', 'event', ARGV[at]) end
if lengthMax ~= '0' then redis.call('XTRIM', stream, 'MAXLEN', lengthMax) end
