--- Claims one run of a schedule by compare-and-set, and adds its job if one is given (adding.lua).
--- `expectedTime` is the last run known to the caller, or ''. Returns 1, or 0 on a conflict.
--- include step clock state ready following adding
--- role: adds
local schedule, expectedTime, runTime = ARGV[2], ARGV[3], ARGV[4]
local JOB = 5
local jobId = ARGV[JOB]
local field = 'slot:' .. schedule
if (call('HGET', SETTINGS, field) or '') ~= expectedTime then return done('0') end
if jobId then
  add(FIRST_KEY, JOB, call('INCR', SEQ))
  addAll()
  tell('added', jobId)
end
call('HSET', SETTINGS, field, runTime)
return done('1')
