--- Acknowledges jobs. Returns a digit per job: 1, or 0 if its lease is lost.
---
--- KEYS  the keys of each job; no job may occur twice
--- ARGV  batches of jobs: lease token, keys per job, batch size, job ids
---       then '', and pairs of job id and result
---
--- The result `?` was withheld, because nobody needed it when the job was enqueued. If a flow has
--- adopted the job since, its digit is 0, and the worker repeats the ack with the result.
--- include step state leaving
--- role: drains
local ids, wanted, starts, jobs, key, at = {}, {}, {}, 0, FIRST_KEY, 2
while ARGV[at] and ARGV[at] ~= '' do
  local token, keysPerJob, batchSize = ARGV[at], ARGV[at + 1], ARGV[at + 2]
  local last = at + 2 + batchSize
  for i = at + 3, last do
    jobs = jobs + 1
    ids[jobs], wanted[jobs], starts[jobs] = ARGV[i], token, key
    key = key + keysPerJob
  end
  shortened[token], at = true, last + 1
end
starts[jobs + 1] = key
local function deleteKeys(first, last)
  if last > first then call('DEL', unpack(KEYS, first, last - 1)) end
end
local isUsual, reply, acked = true, {}, 0
for i, token in ipairs(call('ZMSCORE', TOKENS, unpack(ids))) do
  if token ~= wanted[i] then isUsual = false end
end
local links, events = keyOf('links'), keyOf('events')
local others = call('EXISTS', ACTIVE, HELD, links, events)
if others > 0 and ARGV[at] and call('EXISTS', links) == 1 then
  local isWithheld = {}
  for i = at + 1, #ARGV, 2 do
    local id, result = ARGV[i], ARGV[i + 1]
    isWithheld[id] = result == '?'
  end
  for i, id in ipairs(ids) do
    if isWithheld[id] and call('HEXISTS', links, 'alone ' .. id) == 1 then
      wanted[i], isUsual = '', false
    end
  end
end
if isUsual then
  local texts = others > 0 and call('HMGET', STATE, unpack(ids)) or {}
  for _, text in ipairs(texts) do
    local group = match(text or '', '^%S+ (%S*)') or ''
    ended[group] = (ended[group] or 0) + 1
  end
  local token, firstBatchSize = ARGV[2], ARGV[4]
  local isOneBatch = jobs > 1 and jobs == tonumber(firstBatchSize)
  if isOneBatch and jobs == call('ZCOUNT', TOKENS, token, token) then
    -- These are all jobs of one lease. Removing them by score is faster than by id.
    call('ZREMRANGEBYSCORE', TOKENS, token, token)
  else
    call('ZREM', TOKENS, unpack(ids))
  end
  call('HDEL', STATE, unpack(ids))
  deleteKeys(starts[1], key)
  reply[1], acked = string.rep('1', jobs), jobs
else
  -- Leases that were extended, have expired or are lost.
  for i, id in ipairs(ids) do
    local job = parse(call('HGET', STATE, id))
    reply[i] = job and (tokenOf(id, job) or job.token) == wanted[i] and 1 or 0
    if reply[i] == 1 then
      leave(id, job)
      call('HDEL', STATE, id)
      deleteKeys(starts[i], starts[i + 1])
      acked = acked + 1
    end
  end
end
if acked > 0 then
  call('HINCRBY', COUNTS, 'acked', acked)
  settle(others == 0)
  if journal then
    for i, id in ipairs(ids) do
      if isUsual or reply[i] == 1 then journal(id) end
    end
  end
  if others > 0 and call('EXISTS', links, events) > 0 then
    --- include clock following
    local results = {}
    for i = at + 1, #ARGV, 2 do
      local id, result = ARGV[i], ARGV[i + 1]
      if result ~= '?' then results[id] = result end
    end
    listened = call('HGET', SETTINGS, 'listened')
    for i, link in ipairs(call('HMGET', links, unpack(ids))) do
      if (link or listened) and (isUsual or reply[i] == 1) then
        tell('completed', ids[i], results[ids[i]])
      end
    end
  end
end
return done(table.concat(reply))
