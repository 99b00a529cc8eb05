--- Ends a lease without success. KEYS the job, and those of a job that is added in the same step;
--- ARGV token, what follows (retry, dead, or release for another attempt that is not counted),
--- first delay ms, longest delay ms, factor for both, reason, new data or '', then those of the
--- other job. Returns w if the job waits for its next attempt, d if it is dead, 0 if the lease is
--- lost. A job without a valid state is dead.
--- include step clock state ready following adding leaving giving-back
local key = KEYS[STEP_KEY + 1]
local id, what, data = idOf(key), ARGV[3], ARGV[8]
local text = call('HGET', STATE, id)
local job = parse(text)
local token = tokenOf(id, job)
if (token or job and job.token) ~= ARGV[2] then return done('0') end
if not job then
  call('ZREM', TOKENS, id)
  setAside(id, text)
  shortened[token] = true
  settle()
  return done('d')
end
if ARGV[9] and add(STEP_KEY + 2, 9, call('INCR', SEQ)) == '?' then return done('?') end
-- A lease that has expired was counted then.
local counted = not token or what == 'release'
leave(id, job)
job.token = 0
local delay = 0
if what ~= 'release' then
  if not counted then job.tries = job.tries + 1 end
  job.reason, job.position = ARGV[7], behind(job)
  delay = math.floor(math.min(ARGV[4] * 2 ^ (job.tries - 1), ARGV[5]) * ARGV[6])
  call('HINCRBY', COUNTS, 'nacked', 1)
end
if data ~= '' then
  local isInline = #data <= INLINE_BYTES_MAX
  if job.data == '' and isInline then call('DEL', key) end
  if not isInline then call('SET', key, data) end
  job.data = isInline and '\n' .. data or ''
  job.sizes = #data .. match(job.sizes, ' %d+')
end
giveBack(id, job, what ~= 'dead' and delay or nil, what ~= 'release')
addAll()
settle()
return done(job.place)
