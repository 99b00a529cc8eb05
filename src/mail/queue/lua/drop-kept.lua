--- Drops the copies `request.ids` in order, while kept mail exceeds `request.maxBytes`. A needed
--- copy stays without `request.mayLose`. Returns the number of handled IDs, then the dropped ones.
--- include kept
--- role: drains
local handled, dropped, parts = 0, {}, 0
for _, id in ipairs(request.ids) do
  local bytes = tonumber(call('HGET', BODIES, '') or 0)
  if bytes <= request.maxBytes or parts > 10 * BATCH_SIZE then break end
  handled = handled + 1
  local record = readRecord(KEPT, id)
  local isNeeded = record and record.expiresAt > now
    and isResendable(record) and not isAllRelayed(record)
  if record and (request.mayLose or not isNeeded) then
    if isNeeded then countDropped() end
    dropRecord(id, record)
    dropped[#dropped + 1], parts = id, parts + record.parts
  end
end
return done(handled .. ' ' .. table.concat(dropped, ' '))
