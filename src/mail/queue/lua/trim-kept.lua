--- Drops some of the oldest copies while kept mail exceeds `request.maxBytes`. Returns their IDs.
--- include kept
--- role: drains
local dropped, parts = {}, 0
for _, id in ipairs(call('ZRANGE', EXPIRY, 0, BATCH_SIZE - 1)) do
  local bytes = tonumber(call('HGET', BODIES, '') or 0)
  if bytes <= request.maxBytes or parts > 10 * BATCH_SIZE then break end
  local record = readRecord(KEPT, id)
  if record and record.expiresAt > now then countDropped() end
  dropRecord(id, record)
  dropped[#dropped + 1], parts = id, parts + (record and record.parts or 0)
end
return done(table.concat(dropped, ' '))
