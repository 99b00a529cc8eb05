--- Deletes events anywhere in the history, and returns their number. They count as trimmed, and
--- each webhook counts them as passed, so that no webhook takes them for a loss.
---
--- KEYS  the queue's `seq`, which tells Helios that this is a queue script; events, state
--- ARGV  the IDs of the events
--- include ../../../client/jobs/lua/allow-oom
--- role: drains
local _, events, state = unpack(KEYS)
local deleted, isDeleted = {}, {}
for _, id in ipairs(ARGV) do
  if redis.call('XDEL', events, id) == 1 then
    deleted[#deleted + 1] = id
    isDeleted[id] = true
  end
end
if #deleted == 0 then return 0 end

local function isAfter(id, other)
  local time, sequence = string.match(id, '(%d+)-(%d+)')
  local otherTime, otherSequence = string.match(other, '(%d+)-(%d+)')
  if time ~= otherTime then return tonumber(time) > tonumber(otherTime) end
  return tonumber(sequence) > tonumber(otherSequence)
end

local function passDeleted(field)
  local progress = cjson.decode(redis.call('HGET', state, field))
  local ahead, retries = 0, {}
  for _, id in ipairs(deleted) do
    if isAfter(id, progress.cursor) then ahead = ahead + 1 end
  end
  for _, retry in ipairs(progress.retries) do
    if not isDeleted[retry.id] then retries[#retries + 1] = retry end
  end
  -- A change makes a round that is under way repeat its requests.
  if ahead == 0 and #retries == #progress.retries then return end
  progress.position = progress.position + ahead
  progress.retries = retries
  -- cjson encodes an empty list as an object.
  local text = string.gsub(cjson.encode(progress), '{}', '[]')
  redis.call('HSET', state, field, text)
end

redis.call('HINCRBY', state, 'trimmed', #deleted)
for _, field in ipairs(redis.call('HKEYS', state)) do
  if string.find(field, '^webhook:') then passDeleted(field) end
  if string.find(field, '^settled:') then redis.call('HINCRBY', state, field, #deleted) end
end
return #deleted
