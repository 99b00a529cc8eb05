--- Turns `<delay in ms>` or `<delay in ms>@<earliest time>` into a time. Returns nil for now.
local function startTimeOf(start)
  local delay, earliest = match(start, '^(%d+)@?(%d*)$')
  local time = math.max(now + delay, tonumber(earliest) or 0)
  if time > now then return math.min(time, HELD_UNTIL) end
end
