--- Looks up the bounces of the job `request.id`, or of the copies whose review is due, and deletes
--- expired copies. A bounce may have failed unnoticed. Returns 1 if more work is due.
--- The bounce `request.droppedBounce` counts as failed, and `request.relayedBounce` as relayed.
--- include kept
--- role: drains
local function review(id)
  local record = readRecord(KEPT, id)
  if not record then return dropRecord(id, nil) end
  local job = parse(call('HGET', STATE, id))
  for _, batch in ipairs(record.batches) do
    if batch.bounce == request.droppedBounce then batch.state = 'unreported' end
    -- The bounce may have come back before its delivery was recorded.
    if batch.bounce == request.relayedBounce and batch.state ~= 'unreported' then
      batch.state = 'relayed'
    end
    if batch.state == 'bouncing' then
      local bounce = parse(call('HGET', STATE, batch.bounce))
      if bounce and bounce.place == 'd' then batch.state = 'unreported' end
      -- The bounce of an unfinished job may be about to be enqueued.
      if not bounce and (not job or job.place == 'd') then batch.state = 'unknown' end
    end
  end
  if record.expiresAt > now then return saveRecord(id, record) end
  if isResendable(record, 'bouncing') then countDropped() end
  dropRecord(id, record)
end

if request.id then
  review(request.id)
  return done('0')
end
for _, index in ipairs({ EXPIRY, REVIEWS }) do
  local due = call('ZRANGEBYSCORE', index, '-inf', now - request.elapsedMs, 'LIMIT', 0, BATCH_SIZE)
  for _, id in ipairs(due) do review(id) end
  if #due == BATCH_SIZE then return done('1') end
end
return done('0')
