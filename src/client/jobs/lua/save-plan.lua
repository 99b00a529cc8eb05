--- Stores the plan of a schedule. A new schedule starts now. If its times have changed, it
--- continues from now, so that no past occurrence of the new times counts as missed.
--- include step clock passing
--- role: adds
local schedule, plan, hasNewTimes = ARGV[2], ARGV[3], ARGV[4] == '1'
local known, slot = unpack(call('HMGET', SETTINGS, 'schedule:' .. schedule, 'slot:' .. schedule))
if known == plan then return done('') end
call('HSET', SETTINGS, 'schedule:' .. schedule, plan)
if not slot then
  call('HSET', SETTINGS, 'slot:' .. schedule, format('%.0f', now))
elseif hasNewTimes and (tonumber(slot) or now) < now then
  passTo(schedule, slot, format('%.0f', now))
end
return done('')
