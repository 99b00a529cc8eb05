--- Deletes and counts the events before an ID, and returns nothing. If a webhook may not have sent
--- them all, it needs a plan (unsent-failures.ts). Without a current plan, it deletes nothing, and
--- returns `trimmed` and the ID, subscription, progress and settled position of each such webhook.
---
--- KEYS  the queue's `seq`, which tells Helios that this is a queue script; events, index, state
--- ARGV  the ID; optionally `trimmed` as the plans assume it, and the plans in JSON
--- include ../../../client/jobs/lua/allow-oom
--- role: drains
local _, events, index, state = unpack(KEYS)
local minId, plannedAt, plansJson = unpack(ARGV)
local trimmed = redis.call('HGET', state, 'trimmed') or '0'

local function timeOf(id) return tonumber(string.match(id, '^%d+')) end

local function isBehind(progress)
  local oldest = timeOf(progress.cursor)
  for _, retry in ipairs(progress.retries) do oldest = math.min(oldest, timeOf(retry.id)) end
  return oldest <= timeOf(minId)
end

local plans = {}
if plannedAt == trimmed then
  plans = cjson.decode(plansJson)
else
  local behind = {}
  for _, field in ipairs(redis.call('HKEYS', state)) do
    local id = string.match(field, '^subscription:(.+)')
    if id then
      local fields = redis.call('HMGET', state, field, 'webhook:' .. id, 'settled:' .. id)
      local subscription, progress, settled = unpack(fields)
      if progress and isBehind(cjson.decode(progress)) then
        behind[#behind + 1] = { id, subscription, progress, settled or '0' }
      end
    end
  end
  if #behind > 0 then return { trimmed, behind } end
end

for _, plan in ipairs(plans) do
  local unsent, lost = events .. ':unsent:' .. plan.id, plan.lost
  for _, id in ipairs(plan.failures) do
    local entry = redis.call('XRANGE', events, id, id)[1]
    local added = entry and redis.pcall('XADD', unsent, id, unpack(entry[2]))
    if type(added) ~= 'string' then lost = lost + 1 end
  end
  if #plan.failures > 0 then redis.call('HSET', state, 'unsent:' .. plan.id, 1) end
  lost = lost + redis.call('XTRIM', unsent, 'MAXLEN', plan.unsentMax)
  if lost > 0 then redis.call('HINCRBY', state, 'lost:' .. plan.id, lost) end
  if plan.isRemoved then redis.call('HDEL', state, 'subscription:' .. plan.id) end
end
local count = redis.call('XTRIM', events, 'MINID', minId)
redis.call('XTRIM', index, 'MINID', minId)
if count > 0 then trimmed = redis.call('HINCRBY', state, 'trimmed', count) end
for _, plan in ipairs(plans) do redis.call('HSET', state, 'settled:' .. plan.id, trimmed) end
