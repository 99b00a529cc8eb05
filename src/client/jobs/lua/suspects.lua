--- The suspects of lease.lua (isolation.ts). A worker parks a suspect when its turn comes:
---
---   without a group  the job is delayed, so that other jobs pass it
---   in a group       the job stays first in its group, and the whole group is held
---
--- Both end after PARK_MS, so older scripts and other callers still reach the job. 0.8.0 delays
--- suspects in groups too.
---
--- The sorted set `suspects` maps parked jobs to the end of that time. It is only a hint: an entry
--- is void once the job is no longer where it was parked.
local SUSPECTS, CANDIDATES_MAX = keyOf('suspects'), 100

local function readyEntryOf(id, job) return job.group .. ' ' .. job.position .. ' ' .. id end
local function isFirstInGroup(id, job)
  local from, to = '[' .. job.group .. ' ', '(' .. job.group .. '!'
  return call('ZRANGEBYLEX', READY, from, to, 'LIMIT', 0, 1)[1] == readyEntryOf(id, job)
end

suspects = {}
-- Returns true if the job has to wait. The caller then removes the job's group from `turns`, or a
-- job without a group from `ready`.
function suspects.park(id)
  local job = parse(call('HGET', STATE, id))
  if not job then return false end
  local expiries = expiriesOf(job)
  local isSuspect = isSuspectAfter(expiries, job)
  -- A job with attempts to spare is no suspect yet, but may be what has crashed the running one.
  if not isSuspect and not (caller == 'guarding' and expiries >= 2) then return false end
  -- Each new job gives a held group another turn, which must not cost the suspect its place.
  local due = tonumber(call('ZSCORE', SUSPECTS, id) or 0)
  if due <= now or due > now + PARK_MS then due = now + PARK_MS end
  if job.group == '' then call('ZADD', DELAYED, due, id) else hold(job.group, due) end
  if isSuspect then
    call('ZADD', SUSPECTS, due, id)
    call('PEXPIRE', SUSPECTS, PARK_MS)
  end
  isTimed = true
  return true
end
-- Returns the id and state of the first parked job that the limits of its group allow to start.
function suspects.first()
  call('ZREMRANGEBYSCORE', SUSPECTS, '-inf', now)
  for _ = 1, CANDIDATES_MAX do
    local id, due = unpack(call('ZRANGE', SUSPECTS, 0, 0, 'WITHSCORES'))
    if not id then return nil end
    local job = parse(call('HGET', STATE, id))
    local isDelayed = call('ZSCORE', DELAYED, id) == due
    if job and (isDelayed or isFirstInGroup(id, job)) then
      if job.group == '' or roomIn(job.group, 1) >= 1 then return id, job end
      -- The job returns to its position now, so that it gets the next free slot of its group.
      if isDelayed then call('ZADD', DELAYED, now, id) end
    end
    call('ZREM', SUSPECTS, id)
  end
end
function suspects.unpark(id, job)
  call('ZREM', SUSPECTS, id)
  if call('ZREM', DELAYED, id) == 1 then return end
  call('ZREM', READY, readyEntryOf(id, job))
  -- The next lease gives the group its turn again.
  if job.group ~= '' then hold(job.group, now) end
end
