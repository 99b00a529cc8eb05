--- Removes jobs from their indexes: call leave() for each job, then settle().
local ended, shortened = { [''] = 0 }, {}
-- The first of a group's jobs decides about its turn.
local function lineUp(group)
  local from, to = '[' .. group .. ' ', '(' .. group .. '!'
  local first = call('ZRANGEBYLEX', READY, from, to, 'LIMIT', 0, 1)[1]
  if first then
    call('ZADD', TURNS, rankOf(sub(first, #group + 2, #group + 16)), group)
  else
    call('ZREM', TURNS, group)
  end
end
local function leave(id, job)
  local token = tokenOf(id, job)
  if token then
    call('ZREM', TOKENS, id)
    call('ZREM', LEASED, id)
    shortened[token] = true
    ended[job.group] = (ended[job.group] or 0) + 1
  elseif job.place == 'd' then
    call('ZREM', DEAD, id)
  elseif call('ZREM', DELAYED, id) == 0 then
    call('ZREM', READY, job.group .. ' ' .. job.position .. ' ' .. id)
    lineUp(job.group)
  end
end
-- Counts the ended leases. Groups that waited for them, and the queue itself, may go on. `isFree`:
-- nothing waits, and no group has leases.
local function settle(isFree)
  local isLast = next(shortened) and call('EXISTS', TOKENS) == 0
  for token in pairs(shortened) do
    local isOver = isLast or call('ZCOUNT', TOKENS, token, token) == 0
    if isOver then call('ZREM', LEASED, ' ' .. token) end
  end
  if isFree then return end
  local groups = {}
  for group, count in pairs(ended) do
    groups[#groups + 1] = group
    if group ~= '' and count > 0 and call('HINCRBY', ACTIVE, group, -count) <= 0 then
      call('HDEL', ACTIVE, group)
    end
  end
  for i, time in ipairs(call('ZMSCORE', HELD, unpack(groups))) do
    if time then
      call('ZREM', HELD, groups[i])
      if groups[i] ~= '' then lineUp(groups[i]) end
      call('ZADD', WAKE, 0, 1)
    end
  end
end
