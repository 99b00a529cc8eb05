--- Drops some copies while kept mail exceeds `request.maxBytes`, and returns their IDs. Copies that
--- no resend can help go first, then those whose bounces were relayed, and then the oldest.
--- include kept
--- role: drains
local dropped, parts = {}, 0
local ids = {}
local futileFrom = format('%.0f', FUTILE_OFFSET)
for _, id in ipairs(call('ZRANGEBYSCORE', UNREPORTED, futileFrom, '+inf', 'LIMIT', 0, BATCH_SIZE)) do
  local record = readRecord(KEPT, id)
  if not record or not isResendable(record) then ids[#ids + 1] = id end
end
if #ids == 0 then ids = call('ZRANGEBYSCORE', REVIEWS, futileFrom, '+inf', 'LIMIT', 0, BATCH_SIZE) end
if #ids == 0 then ids = call('ZRANGE', EXPIRY, 0, BATCH_SIZE - 1) end
for _, id in ipairs(ids) do
  local bytes = tonumber(call('HGET', BODIES, '') or 0)
  if bytes <= request.maxBytes or parts > 10 * BATCH_SIZE then break end
  local record = readRecord(KEPT, id)
  local isNeeded = record and isResendable(record) and not isAllRelayed(record)
  if isNeeded and record.expiresAt > now then countDropped() end
  dropRecord(id, record)
  dropped[#dropped + 1], parts = id, parts + (record and record.parts or 0)
end
return done(table.concat(dropped, ' '))
