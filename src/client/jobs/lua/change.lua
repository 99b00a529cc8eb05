--- Updates a waiting job. Returns 1, 0 if the job is not waiting, or its size if it is too large.
---
--- KEYS  the job
--- ARGV  payload as JSON, 9 - priority, start, `=<group>`, attempts; '' keeps a value
--- include step clock state ready leaving start-time
--- role: adds
local key = KEYS[FIRST_KEY]
local id, payload, digit, start, group, attempts = idOf(key), unpack(ARGV, 2, 6)
local job = parse(call('HGET', STATE, id))
if not job or job.place ~= 'w' or tokenOf(id, job) then
  --- include allow-oom
  return done('0')
end
local data
if payload ~= '' then
  data = job.data ~= '' and sub(job.data, 2) or call('GET', key) or ''
  data = '{"payload":' .. payload .. (match(data, '^.*(,"headers":{.*)$') or ',"headers":{},"at":0}')
  if #data > DATA_BYTES_MAX then return done(tostring(#data)) end
end
-- A full store checks only the first write, and has to refuse a payload that grows.
if data and #data > tonumber(match(job.sizes, '%d+')) then call('INCR', SEQ) end
local due = call('ZSCORE', DELAYED, id)
leave(id, job)
if data then
  local isInline = #data <= INLINE_BYTES_MAX
  if job.data == '' and isInline then call('DEL', key) end
  if not isInline then call('SET', key, data) end
  job.data = isInline and '\n' .. data or ''
  job.sizes = #data .. match(job.sizes, ' %d+')
end
if digit ~= '' then job.position = digit .. sub(job.position, 2) end
if group ~= '' then job.group = sub(group, 2) end
if attempts ~= '' then job.attempts = attempts end
if start ~= '' and call('HEXISTS', keyOf('links'), ' ' .. id) == 1 then
  -- A parent keeps waiting for its children.
  call('HSET', keyOf('links'), 'due ' .. id, startTimeOf(start) or 0)
elseif start ~= '' then
  due = startTimeOf(start)
end
if due then
  call('ZADD', DELAYED, due, id)
  call('ZADD', WAKE, 0, 1)
else
  toReady(id, job.group, job.position)
end
save(id, job)
announce()
return done('1')
