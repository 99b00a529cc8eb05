--- The end of enqueue.lua: connects each new parent with its children, which may have been in the
--- queue already. `children` lists them in order, as `{ id, link, isNew, isMissing }`.
local flows, LINKS = loadFlows(), keyOf('links')
-- About 1,000 parents whose ids are UUIDs.
local EDGE_BYTES_MAX = 40000
local failures, parentIds, counts = {}, {}, {}

local function adopt(id, ms, edge)
  local ownMs, edges = flows.read(id)
  if #edges > EDGE_BYTES_MAX then
    failures[#failures + 1] = { edge, id, '!too many parents wait for it' }
    return
  end
  if edges == '' then call('HSET', LINKS, 'alone ' .. id, 1) end
  local isDead = call('ZSCORE', DEAD, id)
  if isDead then failures[#failures + 1] = { edge, id } end
  local isKnown = string.find('\n' .. edges, '\n' .. edge .. '\n', 1, true)
  if not isKnown and not (isDead and match(edge, '^%d+%?')) then edges = edges .. edge .. '\n' end
  flows.write(id, ownMs == '0' and ms or ownMs, edges)
end

for _, child in ipairs(children) do
  local ms, edge, part, parent = match(child.link, '^%d (%d+) ((%d+)%?? (.*))$')
  if not counts[parent] then parentIds[#parentIds + 1] = parent end
  counts[parent] = (counts[parent] or 0) + 1
  call('HSET', LINKS, 'child ' .. part .. ' ' .. parent, child.id .. ' ' .. edge)
  if child.isMissing then
    failures[#failures + 1] = { edge, child.id, '!one of its parts is not in the store' }
  elseif not child.isNew then
    adopt(child.id, ms, edge)
  end
end
for _, id in ipairs(parentIds) do
  local sequence = sub(parse(call('HGET', STATE, id)).position, 2)
  call('HSET', LINKS, ' ' .. id, counts[id], 'flow ' .. id, sequence)
end
for _, failure in ipairs(failures) do flows.notify(unpack(failure)) end
flows.announceDeaths()

-- Collects the fields that older workers leave behind, faster than flows add them.
for _, field in ipairs(call('HRANDFIELD', LINKS, -2 * (#children + #parentIds))) do
  local owner = match(field, '^child %d+ (.*)$') or match(field, '^%a+ (.*)$')
  if owner and call('HEXISTS', LINKS, owner) == 0 then call('HDEL', LINKS, field) end
end
