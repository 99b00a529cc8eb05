--- Two-level round-robin within a group: owners take turns, and so do the lanes of each owner.
---
--- A job in a lane has the position `<9 - priority>9<owner: 7 digits><lane: 5><retried: 1>`. Each
--- owner and each lane is therefore a range of the sorted set, and older scripts have no further
--- index to maintain. A lane is sorted by job id. Retried jobs form a lane of their own, so that
--- they cannot starve new jobs. All jobs without a lane count as one owner.
---
--- The hash `cursors:<group>` maps '' to where the next owner is sought, and an owner to where its
--- next lane is sought. Losing it only restarts the round.
---
--- nextInTurn() returns the group's next member of `key`, or nil if there is none. popInTurn() also
--- removes it.
local function nextInTurn(key, group)
  local cursors, prefix = keyOf('cursors:' .. group), group .. ' '
  local AFTER_DIGITS, CURSORS_TTL_MS = ':', 3600000
  local function firstIn(from, to)
    return from
      and call('ZRANGEBYLEX', key, '[' .. prefix .. from, '(' .. prefix .. to, 'LIMIT', 0, 1)[1]
  end
  local function positionIn(member) return sub(member, #prefix + 1, #prefix + 15) end
  local member = firstIn(call('HGET', cursors, ''), AFTER_DIGITS) or firstIn('', AFTER_DIGITS)
  if not member then return nil end
  local position = positionIn(member)
  local ownerEnd = sub(position, 1, 1) .. '9'
  if isLane(position) then
    local owner = sub(position, 1, 9)
    ownerEnd = owner .. AFTER_DIGITS
    local cursor = call('HGET', cursors, owner)
    member = firstIn(cursor, ownerEnd) or member
    local laneEnd = positionIn(member) .. AFTER_DIGITS
    if firstIn(laneEnd, ownerEnd) then
      call('HSET', cursors, owner, laneEnd)
    elseif cursor then
      call('HDEL', cursors, owner)
    end
  end
  call('HSET', cursors, '', ownerEnd)
  call('PEXPIRE', cursors, CURSORS_TTL_MS)
  return member
end
local function popInTurn(key, group)
  local member = nextInTurn(key, group)
  if member then call('ZREM', key, member) end
  return member
end
