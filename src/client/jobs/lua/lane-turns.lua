--- Round-robin among lanes across groups. With `turns` alone, an owner with jobs in many groups
--- would get as many turns. So every other turn goes to the next lane, for one of its groups.
---
--- The sorted set `lanes` has a member `* <position> <group>` for each lane with ready jobs in a
--- group. It is only a hint: older scripts do not maintain it, and `turns` still reaches every job.
--- The hash `cursors:*` is as in lanes.lua, and also maps a position to its last served member.
--- include lanes
local LANES, LANE_CURSORS = keyOf('lanes'), keyOf('cursors:*')
local TRIES_PER_TURN = 8

local function firstWithPrefix(key, prefix, after)
  local from = after and '(' .. after or '[' .. prefix .. ' '
  return call('ZRANGEBYLEX', key, from, '(' .. prefix .. '!', 'LIMIT', 0, 1)[1]
end

local function forgetIfEmpty(group, position)
  if firstWithPrefix(READY, group .. ' ' .. position) then return false end
  call('ZREM', LANES, '* ' .. position .. ' ' .. group)
  return true
end

local function nextGroupOfLane()
  local first = nextInTurn(LANES, '*')
  if not first then return nil end
  local position = sub(first, 3, 17)
  local prefix, cursor = '* ' .. position, call('HGET', LANE_CURSORS, position)
  local member = cursor and firstWithPrefix(LANES, prefix, cursor) or first
  if firstWithPrefix(LANES, prefix, member) then
    call('HSET', LANE_CURSORS, position, member)
  elseif cursor then
    call('HDEL', LANE_CURSORS, position)
  end
  return sub(member, 19), position
end

lanes = { pop = popInTurn }
function lanes.isAvoided(group)
  local function isListed(name) return (' ' .. avoided .. ' '):find(' ' .. name .. ' ', 1, true) end
  if avoided == '' or group == '' then return false end
  for part in group:gmatch('/[^/]*') do
    if isListed(part) then return true end
  end
  return isListed(group)
end
-- The group to serve instead of the first one in `turns`, or nil.
function lanes.groupInTurn()
  if call('HINCRBY', LANE_CURSORS, 'turn', 1) % 2 == 0 then return nil end
  for _ = 1, TRIES_PER_TURN do
    local group, position = nextGroupOfLane()
    if not group then return nil end
    -- A group at its limit is not in `turns`.
    local mayStart = not forgetIfEmpty(group, position) and call('ZSCORE', TURNS, group)
    if mayStart and not lanes.isAvoided(group) then return group end
  end
end
-- Call it after the first `count` of `members` have left `ready`.
function lanes.forgetEmptied(group, members, count)
  local checked = {}
  for i = 1, count do
    local position = sub(members[i], #group + 2, #group + 16)
    if not checked[position] then forgetIfEmpty(group, position) end
    checked[position] = true
  end
end
-- Deleted jobs and older scripts leave entries behind.
function lanes.clearIfIdle()
  if call('EXISTS', READY) == 0 then call('DEL', LANES, LANE_CURSORS) end
end
