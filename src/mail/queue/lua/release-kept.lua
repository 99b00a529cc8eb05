--- Deletes the kept copies of `request.ids`, or only the batch whose ID or bounce is
--- `request.batch`. With `request.isLoss`, they count as dropped.
--- include kept
--- role: drains
local only = request.batch
for _, id in ipairs(request.ids) do
  local record = readRecord(KEPT, id)
  if record then
    removeBatches(record, function(batch)
      return not only or batch.id == only or batch.bounce == only
    end)
    saveRecord(id, record)
  end
  if request.isLoss then countDropped() end
end
return done('1')
