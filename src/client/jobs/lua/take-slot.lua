--- Claims one run of a schedule by compare-and-set, and adds its job if one is given (adding.lua).
--- `expectedTime` is the last run known to the caller, or ''. Returns 1, or 0 on a conflict.
--- The run is skipped if the job `previousId` is unfinished.
--- include step clock state ready following adding passing
--- role: adds
local schedule, expectedTime, runTime, previousId = unpack(ARGV, 2, 5)
local JOB = 6
local jobId = ARGV[JOB]
local field = 'slot:' .. schedule
if (call('HGET', SETTINGS, field) or '') ~= expectedTime then return done('0') end
local previous = previousId ~= '' and parse(call('HGET', STATE, previousId))
if previous and previous.place ~= 'd' then
  passTo(schedule, expectedTime, runTime)
  return done('1')
end
if jobId and call('HEXISTS', STATE, jobId) == 0 then
  add(FIRST_KEY, JOB, call('INCR', SEQ))
  addAll()
  tell('added', jobId)
end
call('HSET', SETTINGS, field, runTime)
return done('1')
