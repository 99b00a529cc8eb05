--- Adds the failed recipients of an attempt to a job's kept copy. Returns the first part of the
--- body that is still to be copied, or -1 if the store would refuse the attempt's outcome.
--- An inline body comes along as `inlineBody`.
--- include kept
--- role: drains
local id, message = request.id, request.message
local inlineBody = ARGV[3]
local job = parse(call('HGET', STATE, id))
if not job or (tokenOf(id, job) or job.token) ~= request.token then return done('-1') end

local record = readRecord(KEPT, id)
if not record then
  record = { message = message, bytes = 0, batches = {} }
  local body = readRecord(BODIES, message)
  if not body then
    body = { jobs = 0, parts = request.parts, bytes = request.bytes }
    addBytes(body.bytes)
  end
  body.jobs = body.jobs + 1
  call('HSET', BODIES, message, cjson.encode(body))
end
-- These batches are from an attempt whose outcome was never recorded.
removeBatches(record, function(batch) return batch.offset >= request.batches[1].offset end)
for _, batch in ipairs(request.batches) do table.insert(record.batches, batch) end
record.parts, record.scope = request.parts, request.scope
record.keptAt, record.expiresAt = now, now + request.retentionMs
saveRecord(id, record)

if inlineBody then call('SET', partKey(message, 0), inlineBody, 'PX', request.retentionMs, 'NX') end
local part = 0
while part < request.parts and call('EXISTS', partKey(message, part)) == 1 do
  liveAtLeast(partKey(message, part), request.retentionMs)
  part = part + 1
end
return done(tostring(part))
