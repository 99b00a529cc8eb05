--- Expires leases, promotes delayed jobs that are due, then leases jobs. Groups are served
--- round-robin, and the jobs of a group by priority and age. `wasBusy` is 'busy' if the worker has
--- just finished a job, in which case `tokens` has already been read.
--- `bytesLeft` optionally limits the total size of the jobs, but the first job always fits.
--- `avoided` is given for a queue with lanes (lanes.lua): the groups to leave to other workers,
--- separated by spaces. Jobs without a group are never avoided.
--- `graceMs` optionally delays the reclaiming of expired leases (due.lua).
---
--- A job whose lease keeps expiring is a suspect (suspects.lua). `caller` is
---
---   once, watcher  a caller that takes suspects like any job; only `once` stops watching the queue
---   worker         a worker that would make room for a suspect. The lease stops if one is parked
---   idle           a worker that has made room. If a suspect is parked, it gets only that job
---   passing        a worker that cannot take a suspect now. It gets the jobs that may pass them
---   guarding       a worker that runs a suspect. It passes the jobs that have crashed twice, too
---
--- Returns the lease token, which is higher than all earlier tokens, and the job ids, one per line.
--- A small batch includes the job states to save a round trip, unless the step is repeated.
--- Without a job it returns the ms until one may be ready, or -1 to wait for a wake-up.
--- If the worker `keepsWatching` and no job is left for it, that time also follows the token.
--- The word `suspect` takes the place of the time if the lease has stopped for one, and the
--- word `alone` if the leased job is one.
--- include step clock state following limits expiries
--- role: drains
local max, leaseMs, caller = tonumber(ARGV[2]), ARGV[3], ARGV[4]
local keepsWatching, isPassing = caller ~= 'once', caller == 'passing' or caller == 'guarding'
local wasBusy, bytesLeft = ARGV[5] == 'busy', ARGV[6] and tonumber(ARGV[6])
local avoided, graceMs = ARGV[7], ARGV[8] and tonumber(ARGV[8])
local graceEndsAt = 0
local SMALL_BATCH, AVOIDED_POLL_MS = 32, 250
local paused, whole, usual, listening, hasSuspects =
  unpack(call('HMGET', SETTINGS, 'paused', 'limit:', 'limit: group', 'listened', 'suspects'))
listened = listening
if paused and paused ~= '0' then return done('-1') end

-- One call rules out all timers, which a queue of short jobs often does not have.
local isTimed = call('EXISTS', LEASED, DELAYED, HELD) > 0
if isTimed then
  --- include due
end
local function hold(group, time)
  isTimed = true
  call('ZADD', HELD, time, group)
end

local turn = call('INCR', SEQ)
local token = format('%.0f', turn)
local reply, tokens, given = { token }, {}, 0
local isFull, isSuspectNext, isSuspectTaken = false, false, false
local function roomIn(group, count)
  local limit = call('HGET', SETTINGS, 'limit:' .. group) or usual
  return room(group, limit, tonumber(call('HGET', ACTIVE, group) or 0), count)
end
local function give(id)
  given = given + 1
  reply[given + 1] = id
  tokens[given * 2 - 1], tokens[given * 2] = token, id
end
local function charge(group, count)
  if group == '' or count == 0 then return end
  call('HINCRBY', ACTIVE, group, count)
  spend(group, count)
end
local suspects
if hasSuspects and keepsWatching and caller ~= 'watcher' then
  --- include suspects
end
local lanes
if avoided then
  --- include lane-turns
end
-- If the group has several lanes, pops `count` jobs in turn into `found`, and returns true.
local function popLanes(group, found, count)
  local tail = call('ZREVRANGEBYLEX', READY, '(' .. group .. '!', '[' .. found[1], 'LIMIT', 0, 1)[1]
  if sub(tail, 1, #group + 16) == sub(found[1], 1, #group + 16) then return false end
  for i = 1, count do found[i] = lanes.pop(READY, group) end
  return true
end
-- Leases count of the jobs found at the head of a group. They must have the same priority.
-- `isAlone`: no other group waits for its turn.
local function take(group, found, count, isAlone)
  if #found == 0 then return call('ZREM', TURNS, group) end
  local at, last, givenBefore = #group + 2, math.min(#found, count), given
  local function digitOf(i) return found[i] and sub(found[i], at, at) end
  local digit = digitOf(1)
  local isPopped = avoided and #found > count and popLanes(group, found, count)
  if not isPopped and digitOf(last) ~= digit then
    last = 1
    while digitOf(last + 1) == digit do last = last + 1 end
  end
  local isBlocked = false
  for i = 1, last do
    local id = sub(found[i], at + 16)
    if bytesLeft then
      local job = parse(call('HGET', STATE, id))
      bytesLeft = bytesLeft - (job and match(job.sizes, '%d+') or 0)
      if bytesLeft < 0 and given > 0 then
        isFull, last = true, i - 1
        break
      end
    end
    if suspects and suspects.park(id) then
      isSuspectNext = not isPassing
      if group ~= '' then
        isBlocked, last = true, i - 1
        call('ZREM', TURNS, group)
        break
      end
    else
      give(id)
    end
  end
  if last == 0 then return end
  if last == 1 and not isPopped then
    call('ZREM', READY, found[1])
  elseif not isPopped then
    call('ZREMRANGEBYLEX', READY, '[' .. found[1], '[' .. found[last])
  end
  if lanes then lanes.forgetEmptied(group, found, last) end
  local following = not isBlocked and digitOf(last + 1)
  if not following then
    call('ZREM', TURNS, group)
  elseif following ~= digit or not isAlone then
    local nextDigit = match(following, '%d') or '0'
    call('ZADD', TURNS, positionOf(nextDigit, turn or call('INCR', SEQ)), group)
    turn = nil
  end
  charge(group, given - givenBefore)
end

local leased = (whole or not wasBusy) and call('ZCARD', TOKENS)
local want, again = room('', whole, leased, max)
if want < 1 then hold('', again) end
if suspects and not isPassing and want >= 1 then
  local id, job = suspects.first()
  isSuspectNext, isSuspectTaken = id and caller == 'worker', id and caller == 'idle'
  if isSuspectTaken then
    suspects.unpark(id, job)
    give(id)
    charge(job.group, 1)
  end
end
local share = want > 1 and math.max(1, math.floor(want / math.max(1, call('ZCARD', TURNS)))) or 1
local visits, skipped = max + 100, 0
while given < want and visits > 0 and not (isFull or isSuspectNext or isSuspectTaken) do
  visits = visits - 1
  local group, other = unpack(call('ZRANGE', TURNS, skipped, skipped + 1))
  if not group then break end
  if lanes and other and share == 1 then group = lanes.groupInTurn() or group end
  local count, later = math.min(share, want - given), nil
  if group ~= '' then
    -- A damaged job did not tell its group.
    if leased == 0 and given == 0 then call('DEL', ACTIVE) end
    count, later = roomIn(group, count)
  end
  if count < 1 then
    call('ZREM', TURNS, group)
    hold(group, later)
  elseif lanes and lanes.isAvoided(group) then
    skipped, visits = skipped + 1, visits + 1
  else
    local from, to = '[' .. group .. ' ', '(' .. group .. '!'
    take(group, call('ZRANGEBYLEX', READY, from, to, 'LIMIT', '0', count + 1), count, not other)
  end
end

local function nextDue()
  local wait = visits == 0 and 0 or skipped > 0 and AVOIDED_POLL_MS or -1
  for _, key in ipairs(isTimed and { DELAYED, LEASED, HELD } or {}) do
    local time = call('ZRANGE', key, 0, 0, 'WITHSCORES')[2]
    if time and key == LEASED then time = math.max(tonumber(time), graceEndsAt) end
    if time and (wait < 0 or time - now < wait) then wait = math.max(0, math.ceil(time - now)) end
  end
  return tostring(wait)
end

-- Other workers must learn of a lease that could expire before their next poll.
local isShortLease = leaseMs + 0 < LOOK_MS
local isWatched = keepsWatching and given < want and visits > 0 and not isShortLease
  and skipped == 0 and not (isFull or isSuspectNext or isSuspectTaken)
if isWatched then call('DEL', WAKE) end
if skipped > 0 or isSuspectNext or isSuspectTaken then call('ZADD', WAKE, 0, 1) end
if given == 0 and lanes then lanes.clearIfIdle() end
-- No suspect is left if this call has taken none, and no other job is ready, leased or parked.
if hasSuspects and not isSuspectTaken and call('EXISTS', TURNS, HELD, TOKENS) == 0
  and call('ZCOUNT', DELAYED, '-inf', now + PARK_MS) == 0 then
  call('HDEL', SETTINGS, 'suspects')
end
if given == 0 then return done(isSuspectNext and 'suspect' or nextDue()) end

call('ZADD', TOKENS, unpack(tokens))
call('ZADD', LEASED, now + leaseMs, ' ' .. token)
spend('', given)
call('HINCRBY', COUNTS, 'leased', given)
if listened then
  for i = 2, given + 1 do tell('started', reply[i]) end
end
if isSuspectNext or isSuspectTaken then
  reply[1] = token .. (isSuspectTaken and ' alone' or ' suspect')
elseif isWatched then
  reply[1] = token .. ' ' .. (isTimed and nextDue() or leaseMs)
elseif not wasBusy or isShortLease or call('EXISTS', TURNS) == 1 then
  -- This worker is busy now, so another one has to watch the queue.
  call('ZADD', WAKE, 0, 1)
end
local text = done(table.concat(reply, '\n'))
if given > SMALL_BATCH then return text end
return { text, unpack(call('HMGET', STATE, unpack(reply, 2))) }
