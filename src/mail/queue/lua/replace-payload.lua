--- Replaces the payload of a waiting or failed message with a shorter one. Returns 1, or 0 if the
--- message is gone, has a running lease, or has changed since the caller read it.
---
--- KEYS  the job
--- ARGV  the states of expected.lua, the SHA-1 of the present payload, and the new payload. With a
---       one-line reason after them, the message fails.
--- include ../../../client/jobs/lua/step
--- include ../../../client/jobs/lua/clock
--- include ../../../client/jobs/lua/state
--- include ../../../client/jobs/lua/expected
--- include ../../../client/jobs/lua/leaving
--- role: drains
local key = KEYS[FIRST_KEY]
local id, expected, payload = idOf(key), ARGV[3], ARGV[4]
local job = parse(call('HGET', STATE, id))
if not isExpected(id, job) then return done('0') end
local stored = job.data ~= '' and sub(job.data, 2) or call('GET', key)
local present, rest = match(stored or '', '^{"payload":(.*)(,"headers":{.*)$')
if not present or redis.sha1hex(present) ~= expected then return done('0') end
local token = tokenOf(id, job)
local expiry = token and (call('ZSCORE', LEASED, id) or call('ZSCORE', LEASED, ' ' .. token))
if expiry and tonumber(expiry) > now then return done('0') end
-- A frozen node could still record its outcome, with the old recipients.
if ARGV[5] then
  leave(id, job)
  job.place, job.reason = 'd', ARGV[5]
  call('ZADD', DEAD, now, id)
  settle()
elseif token then
  leave(id, job)
  job.place = 'w'
  call('ZADD', DELAYED, now, id)
  call('ZADD', WAKE, 0, 1)
  settle()
end
job.token = 0
local data = '{"payload":' .. payload .. rest
local isInline = #data <= INLINE_BYTES_MAX
if not isInline then call('SET', key, data) elseif job.data == '' then call('DEL', key) end
job.data = isInline and '\n' .. data or ''
job.sizes = #data .. match(job.sizes, ' %d+')
save(id, job)
if journal then journal(id) end
return done('1')
