--- Ends a lease without success. `action` is retry, dead, or release (a retry that uses no
--- attempt). `jitter` multiplies the exponential backoff. `data` replaces the job's data unless it
--- is ''. The keys and arguments of a job to add in the same step may follow (adding.lua).
---
--- Returns w if the job waits for its next attempt, d if it is dead, or 0 if the lease is lost.
--- A job without a valid state is dead.
--- include step clock state ready following adding leaving giving-back
--- role: drains
local key = KEYS[FIRST_KEY]
local leaseToken, action, backoffMs, backoffMaxMs, jitter, reason, data = unpack(ARGV, 2, 8)
local NEW_JOB = 9
local id, hasNewJob = idOf(key), ARGV[NEW_JOB]
local text = call('HGET', STATE, id)
local job = parse(text)
local token = tokenOf(id, job)
if (token or job and job.token) ~= leaseToken then return done('0') end
if not job then
  call('ZREM', TOKENS, id)
  setAside(id, text)
  shortened[token] = true
  settle()
  return done('d')
end
if hasNewJob and add(FIRST_KEY + 1, NEW_JOB, call('INCR', SEQ)) == '?' then return done('?') end
-- A lease that has expired was counted then.
local counted = not token or action == 'release'
-- An operator may have held the job after its lease expired.
local isHeld = not token and tonumber(call('ZSCORE', DELAYED, id) or 0) >= HELD_UNTIL
leave(id, job)
job.token = 0
local delay = 0
if action ~= 'release' then
  if not counted then job.tries = job.tries + 1 end
  job.reason, job.position = reason, behind(job)
  delay = math.floor(math.min(backoffMs * 2 ^ (job.tries - 1), backoffMaxMs) * jitter)
  call('HINCRBY', COUNTS, 'nacked', 1)
end
if isHeld then delay = HELD_UNTIL end
if data ~= '' then
  local isInline = #data <= INLINE_BYTES_MAX
  if job.data == '' and isInline then call('DEL', key) end
  if not isInline then call('SET', key, data) end
  job.data = isInline and '\n' .. data or ''
  job.sizes = #data .. match(job.sizes, ' %d+')
end
giveBack(id, job, action ~= 'dead' and delay or nil, action ~= 'release')
addAll()
settle()
if journal then journal(id) end
return done(job.place)
