--- Shared prelude of the scripts for kept mail. kept-mail.ts describes the keys. Each script gets
--- its named arguments as one JSON object, `request`.
--- include ../../../client/jobs/lua/step ../../../client/jobs/lua/clock
--- include ../../../client/jobs/lua/state
local request = cjson.decode(ARGV[2])
local KEPT, BODIES, EXPIRY = keyOf('kept'), keyOf('kept-bodies'), keyOf('kept-expiry')
local REVIEWS, UNREPORTED = keyOf('kept-reviews'), keyOf('kept-unreported')

local function partKey(message, part) return keyOf('job:kept:' .. message .. ':' .. part) end

local function readRecord(key, field)
  local text = call('HGET', key, field)
  return text and cjson.decode(text)
end

local function addBytes(bytes)
  if call('HINCRBY', BODIES, '', format('%.0f', bytes)) <= 0 then call('HDEL', BODIES, '') end
end

local function liveAtLeast(key, ms)
  if call('PTTL', key) < ms then call('PEXPIRE', key, format('%.0f', ms)) end
end

local function releaseBody(message)
  local body = readRecord(BODIES, message)
  if not body then return end
  body.jobs = body.jobs - 1
  if body.jobs > 0 then return call('HSET', BODIES, message, cjson.encode(body)) end
  for part = 0, body.parts - 1 do call('UNLINK', partKey(message, part)) end
  call('HDEL', BODIES, message)
  addBytes(-body.bytes)
end

local function hasState(record, state)
  for _, batch in ipairs(record.batches) do
    if batch.state == state then return true end
  end
  return false
end

local function isAllRelayed(record)
  for _, batch in ipairs(record.batches) do
    if batch.state ~= 'relayed' then return false end
  end
  return true
end

-- Whether a resend may deliver any batch, or any batch in the given state.
local function isResendable(record, state)
  for _, batch in ipairs(record.batches) do
    if not batch.isFutile and (not state or batch.state == state) then return true end
  end
  return false
end

local function dropRecord(id, record)
  call('HDEL', KEPT, id)
  for _, index in ipairs({ EXPIRY, REVIEWS, UNREPORTED }) do call('ZREM', index, id) end
  if not record then return end
  addBytes(-record.bytes)
  releaseBody(record.message)
end

-- Also updates the indexes. A record without batches is deleted.
local function saveRecord(id, record)
  if #record.batches == 0 then return dropRecord(id, record) end
  local bytes = RECORD_BYTES
  for _, batch in ipairs(record.batches) do bytes = bytes + #batch.envelope end
  addBytes(bytes - record.bytes)
  record.bytes = bytes
  call('HSET', KEPT, id, cjson.encode(record))
  call('ZADD', EXPIRY, record.expiresAt, id)
  call('ZREM', REVIEWS, id)
  call('ZREM', UNREPORTED, id)
  if hasState(record, 'bouncing') then
    call('ZADD', REVIEWS, now + math.max(1, math.floor((now - record.keptAt) / 4)), id)
  elseif isAllRelayed(record) then
    call('ZADD', REVIEWS, format('%.0f', record.expiresAt + FUTILE_OFFSET), id)
  end
  if hasState(record, 'unreported') then
    local offset = isResendable(record, 'unreported') and 0 or FUTILE_OFFSET
    call('ZADD', UNREPORTED, format('%.0f', record.expiresAt + offset), id)
  end
  for _, key in ipairs({ KEPT, BODIES, EXPIRY, REVIEWS, UNREPORTED }) do
    liveAtLeast(key, math.max(record.expiresAt - now, 0) + INDEX_GRACE_MS)
  end
end

local function removeBatches(record, isRemoved)
  for at = #record.batches, 1, -1 do
    if isRemoved(record.batches[at]) then table.remove(record.batches, at) end
  end
end

local function countDropped()
  call('HINCRBY', COUNTS, 'kept-dropped', 1)
  call('INCR', keyOf('kept-dropped'))
  call('PEXPIRE', keyOf('kept-dropped'), DROPS_SHOWN_MS)
end
