--- Adding to `ready`: toReady() for each job, then announce(). `seq` is optional: a fresh sequence
--- number saves a call for a job in a lane.
local members, filled, firsts, seqs = {}, 0, {}, {}
-- The entries for the index of lanes (lane-turns.lua).
local laneEntries
local function toReady(id, group, position, seq)
  members[filled + 1] = '0'
  members[filled + 2] = group .. ' ' .. position .. ' ' .. id
  filled = filled + 2
  if isLane(position) then
    laneEntries = laneEntries or {}
    laneEntries[#laneEntries + 1] = '0'
    laneEntries[#laneEntries + 1] = '* ' .. position .. ' ' .. group
  end
  local first = firsts[group]
  if not first or position < first then firsts[group], seqs[group] = position, seq end
end
local function announce()
  if filled == 0 then return end
  if laneEntries then call('ZADD', keyOf('lanes'), unpack(laneEntries)) end
  for group, position in pairs(firsts) do
    call('ZADD', TURNS, 'LT', rankOf(position, seqs[group]), group)
  end
  call('ZADD', READY, unpack(members))
  call('ZADD', WAKE, 0, 1)
end
