--- Part of enqueue.lua, for a moved job whose `id` is in the queue, with the record `state`.
--- Only a live job with the same payload, headers and part count is the copy of an earlier move.
local function withoutTime(data) return match(data, '^(.*),"at":') end
local parts, data = match(ARGV[jobAt + JOB_ARGS - 1], '^%d+ %d+ %d+ (%d+) [^\n]*\n(.*)$')
local namesake, dataKey, isCopy = parse(state), keyOf('job:' .. id), false
if namesake and namesake.place ~= 'd' and match(namesake.sizes, ' (%d+)') == parts then
  local stored = namesake.data ~= '' and sub(namesake.data, 2) or call('GET', dataKey) or ''
  isCopy = withoutTime(stored) == withoutTime(data)
end
reply[i] = isCopy and '+' or '-'
-- A later job with this id would adopt the parts that the move has stored, which still expire.
for part = 0, parts - 1 do
  if call('PTTL', dataKey .. ':' .. part) > 0 then call('DEL', dataKey .. ':' .. part) end
end
