--- Turns messages that version 0.1.0 stored into jobs.
---
--- KEYS  the keys named below, then the keys of each message and of its jobs
--- ARGV  the value of the lock, then for each message: id, score, place (d failed, w waiting),
---       number of keys, number of jobs, and the jobs (adding.lua)
---
--- Returns '' if another node holds the lock. Otherwise it returns a letter per message:
---   1  migrated
---   0  no longer in the old queue
---   l  an expired lease of the job queue that 0.1.0 stored as a message; it is put back
---   x  the message is missing
--- include ../../client/jobs/lua/step ../../client/jobs/lua/clock ../../client/jobs/lua/state
--- include ../../client/jobs/lua/ready ../../client/jobs/lua/adding
--- role: drains
local PENDING, FAILED, DONE, OWNERS, ATTEMPTS, FENCE, LOCK =
  unpack(KEYS, FIRST_KEY, LOCK_KEY)
local lockValue = ARGV[2]
local FIRST_MESSAGE, MESSAGE_ARGS = 3, 5
if call('GET', LOCK) ~= lockValue then return done('') end

local function isQueued(id)
  return call('ZSCORE', PENDING, id) or call('ZSCORE', FAILED, id) or call('HGET', ATTEMPTS, id)
end
local dead = {}
local function addJob(key, at, place, time)
  local id, digit, group, _, layout, state = unpack(ARGV, at, at + JOB_ARGS - 1)
  if layout ~= '' then state = addKeys(key, id, layout, state) end
  states[used + 1] = id
  states[used + 2] =
    place .. '0 ' .. group .. ' ' .. positionOf(digit, call('INCR', SEQ)) .. ' ' .. state
  used = used + 2
  local times = place == 'd' and dead or delayed
  times[#times + 1] = time
  times[#times + 1] = id
end

local reply, taken, key, at = {}, {}, MESSAGE_KEY, FIRST_MESSAGE
while at <= #ARGV do
  local id, score, place, keys, jobs = unpack(ARGV, at, at + MESSAGE_ARGS - 1)
  local first, last, letter = key, key + keys - 1, '0'
  key, at = last + 1, at + MESSAGE_ARGS
  if isQueued(id) then
    local isLease = sub(id, 1, 1) == ' ' or call('ZSCORE', TOKENS, id)
    letter = jobs ~= '0' and '1' or isLease and 'l' or 'x'
  end
  local known = call('HGET', STATE, id)
  -- Both queues have their leases in one key, so a worker may have taken this one for damage.
  local isNew = letter == '1' and (not known or match(known, '^d.* damaged: no state'))
  if isNew then call('ZREM', DEAD, id) end
  for _ = 1, tonumber(jobs) do
    if isNew then addJob(key, at, place, score == '' and now or score) end
    local layout = ARGV[at + 4]
    local data = parseLayout(layout)
    key, at = key + (data or 0), at + JOB_ARGS
  end
  reply[#reply + 1] = letter
  if letter ~= '0' then taken[#taken + 1] = { id, letter, first, last } end
end
if #dead > 0 then call('ZADD', DEAD, unpack(dead)) end
addAll()
for _, message in ipairs(taken) do
  local id, letter, first, last = unpack(message)
  if letter == 'l' then call('ZADD', LEASED, 'NX', now, id) else call('ZREM', LEASED, id) end
  call('ZREM', PENDING, id)
  call('ZREM', FAILED, id)
  call('HDEL', OWNERS, id)
  call('HDEL', ATTEMPTS, id)
  for i = first, last do call('DEL', KEYS[i]) end
end
call('DEL', DONE, FENCE)
return done(table.concat(reply))
