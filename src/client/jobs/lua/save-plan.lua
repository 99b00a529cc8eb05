--- Stores the plan of a schedule. If its times have changed, the schedule continues from now, so
--- that no past occurrence of the new times counts as missed.
--- include step clock passing
--- role: adds
local schedule, plan, hasNewTimes = ARGV[2], ARGV[3], ARGV[4] == '1'
local known, slot = unpack(call('HMGET', SETTINGS, 'schedule:' .. schedule, 'slot:' .. schedule))
if known == plan then return done('') end
call('HSET', SETTINGS, 'schedule:' .. schedule, plan)
if hasNewTimes and (tonumber(slot or '') or now) < now then
  passTo(schedule, slot, format('%.0f', now))
end
return done('')
