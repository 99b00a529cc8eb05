--- Deletes the keys of a queue. Returns 1, or 0 if it has jobs.
--- include step
--- role: drains
if call('EXISTS', STATE) == 1 then return done('0') end
call('DEL', keyOf('links'), keyOf('events'), unpack(KEYS, 1, KEY_COUNT))
return done('1')
