--- Removes jobs, and optionally their descendants that nothing else needs.
---
--- KEYS  each job
--- ARGV  the states of expected.lua, the places to remove from (letters: w waiting, l leased,
---       e leased but expired, d dead), and 1 to remove descendants too
---
--- Returns how many of the jobs it has handled, which is not all after many descendants. Then
--- follow the ids of the removed jobs and descendants that were in one of the places.
--- include step clock state expected leaving following
--- role: drains
local places, withChildren = ARGV[3], ARGV[4] == '1'
local LINKS, WORK_MAX = keyOf('links'), 2000
local hasLinks = call('EXISTS', LINKS) == 1
local removed, reported, work = {}, {}, 0

local function find(id)
  local job = parse(call('HGET', STATE, id))
  local token = job and tokenOf(id, job)
  if token and string.find(places, 'e', 1, true) then
    local expiry = call('ZSCORE', LEASED, id) or call('ZSCORE', LEASED, ' ' .. token)
    if not expiry or tonumber(expiry) <= now then return job, 'e' end
  end
  return job, job and (token and 'l' or job.place)
end

local function delete(id, job, place)
  local key, parts = keyOf('job:' .. id), tonumber(match(job.sizes, ' (%d+)'))
  leave(id, job)
  call('HDEL', STATE, id)
  if job.data == '' then call('DEL', key) end
  for part = 0, parts - 1 do call('DEL', key .. ':' .. part) end
  if journal and place ~= 'd' then journal(id) end
  if string.find(places, place, 1, true) then reported[#reported + 1] = id end
  removed[#removed + 1] = { id = id, parts = parts }
end

local function abandonChild(id, edge)
  local flows = loadFlows()
  local ms, edges = flows.read(id)
  local first, last = string.find('\n' .. edges, '\n' .. edge .. '\n', 1, true)
  work = work + 1 + #edges / 1000
  if not first then return end
  edges = sub(edges, 1, first - 1) .. sub(edges, last)
  flows.write(id, ms, edges)
  if not withChildren then return call('HSET', LINKS, 'alone ' .. id, 1) end
  if edges ~= '' or call('HEXISTS', LINKS, 'alone ' .. id) == 1 then return end
  local job, place = find(id)
  if place == 'l' then
    -- The running attempt may finish, but it is the last.
    job.attempts = job.tries + 1
    save(id, job)
  elseif job then
    delete(id, job, place)
  end
end

local function abandonChildren(parent)
  for part = 0, parent.parts - 1 do
    local field = 'child ' .. part .. ' ' .. parent.id
    local awaited = call('HGET', LINKS, field)
    if awaited then
      call('HDEL', LINKS, field)
      abandonChild(match(awaited, '^(%S+) (.*)$'))
    end
  end
end

local handled, visited = 0, 0
while KEYS[FIRST_KEY + handled] and work < WORK_MAX do
  local id = idOf(KEYS[FIRST_KEY + handled])
  local job, place = find(id)
  if isExpected(id, job) and string.find(places, place, 1, true) then delete(id, job, place) end
  while hasLinks and visited < #removed do
    visited = visited + 1
    abandonChildren(removed[visited])
  end
  handled = handled + 1
end
-- Parents are told last, so that the order of the jobs does not matter.
for _, job in ipairs(removed) do tell('removed', job.id) end
settle()
table.insert(reported, 1, handled)
return done(table.concat(reported, ' '))
