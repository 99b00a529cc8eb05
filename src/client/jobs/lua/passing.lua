--- Advances a schedule without a run. `slot: <name>` then holds `<slot> <time of the last run>`.
--- That record is valid only while the slot is unchanged.
local function passTo(schedule, slot, time)
  local field = 'slot: ' .. schedule
  local passedSlot, lastRun = match(call('HGET', SETTINGS, field) or '', '^(%S+) (%S+)$')
  if passedSlot ~= slot then lastRun = slot end
  call('HSET', SETTINGS, 'slot:' .. schedule, time, field, time .. ' ' .. lastRun)
end
