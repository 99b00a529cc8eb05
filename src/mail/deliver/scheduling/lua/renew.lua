--- Sets the leases of `request.slots` to end in `request.leaseMs`; 0 releases them. A slot whose
--- lease has expired is added again, because its connection is still open. Returns the IDs of such
--- slots that exceed the limit, separated by spaces.
--- include destination
--- role: drains
local lost = {}
for _, slot in ipairs(request.slots) do
  if request.leaseMs == 0 then
    call('ZREM', slotsOf(slot.destination), slot.id)
  else
    local wasGone = call('ZADD', slotsOf(slot.destination), now + request.leaseMs, slot.id) == 1
    local destination = wasGone and readRecord(DESTINATIONS, slot.destination)
    if destination and countOthers(slot.destination, slot.id) >= destination.window then
      lost[#lost + 1] = slot.id
    end
    call('ZADD', DESTINATION_EXPIRY, now + DESTINATION_TTL_MS, slot.destination)
  end
end
return done(cjson.encode(table.concat(lost, ' ')))
