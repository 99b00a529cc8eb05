--- KEYS of a job. ARGV name, the last time that the caller knows or '', the time of the job, then
--- the job if there is one. Returns 1 if it was added, 0 if somebody else was faster.
--- include step clock state ready following adding
local field = 'slot:' .. ARGV[2]
if (call('HGET', SETTINGS, field) or '') ~= ARGV[3] then return done('0') end
if ARGV[5] then
  add(FIRST_KEY, 5, call('INCR', SEQ))
  addAll()
  tell('added', ARGV[5])
end
call('HSET', SETTINGS, field, ARGV[4])
return done('1')
