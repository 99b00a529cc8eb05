--- Makes jobs ready, and resets the attempts of dead jobs. `places` selects the jobs by letter:
--- d dead, w delayed, h held. Returns a digit per job: 1 if this step made it ready, or made it
--- wait for only its children again. A parent that has lost a child stays dead (flows.lua).
--- With `h` alone, a job that was delayed when it was held gets its due time back (hold.lua).
---
--- ARGV  the states of expected.lua, `places`, and the ids
--- include step clock state expected ready
--- role: drains
local places, ids = ARGV[3], { unpack(ARGV, 4) }
local reply, moved, states = {}, {}, {}
local taken = { d = {}, w = {}, h = {} }
local texts, times = call('HMGET', STATE, unpack(ids)), call('ZMSCORE', DELAYED, unpack(ids))
local seq = call('INCRBY', SEQ, #ids) - #ids
for i, id in ipairs(ids) do
  local job, due = parse(texts[i]), tonumber(times[i] or '')
  local place = job and job.place == 'd' and 'd' or due and (due < HELD_UNTIL and 'w' or 'h')
  reply[i] = 0
  local isWanted = place and not moved[id] and string.find(places, place, 1, true)
    and isExpected(id, job)
  local children = isWanted and place ~= 'w' and call('HGET', keyOf('links'), ' ' .. id)
  if children then
    local canRun = tonumber(children) < CHILD_LOST / 2
    local ownDue = tonumber(call('HGET', keyOf('links'), 'due ' .. id) or 0)
    -- Releasing ends a hold. Only running the job now also ends its delay.
    if canRun and places == 'h' and ownDue > HELD_UNTIL then
      call('HSET', keyOf('links'), 'due ' .. id, ownDue - HELD_UNTIL)
      reply[i] = 1
    elseif canRun and (places == 'dwh' or places == 'h' and ownDue == HELD_UNTIL) then
      reply[i] = call('HDEL', keyOf('links'), 'due ' .. id)
    end
    if canRun and place == 'd' then
      job.place, job.tries = 'w', 0
      call('ZADD', DELAYED, HELD_UNTIL, id)
      save(id, job)
      call('ZREM', DEAD, id)
      reply[i] = 1
    end
  elseif isWanted and places == 'h' and due - HELD_UNTIL > now then
    call('ZADD', DELAYED, due - HELD_UNTIL, id)
    call('ZADD', WAKE, 0, 1)
    moved[id], reply[i] = true, 1
  elseif isWanted then
    if place == 'd' then job.tries = 0 end
    job.place, job.token = 'w', 0
    -- Held jobs are listed by ID, so new positions would shuffle them.
    if place ~= 'h' or isLane(job.position) then job.position = behind(job, seq + i) end
    toReady(id, job.group, job.position)
    states[#states + 1] = id
    states[#states + 1] = textOf(job)
    taken[place][#taken[place] + 1] = id
    moved[id], reply[i] = true, 1
  end
end
if #taken.d > 0 then call('ZREM', DEAD, unpack(taken.d)) end
for _, some in ipairs({ taken.w, taken.h }) do
  if #some > 0 then call('ZREM', DELAYED, unpack(some)) end
end
if #states > 0 then call('HSET', STATE, unpack(states)) end
announce()
if journal then
  for _, id in ipairs(taken.h) do journal(id) end
end
return done(table.concat(reply))
