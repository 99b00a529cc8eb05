--- Sets the leases of `request.slots` to end in `request.leaseMs`; 0 releases them. A slot whose
--- lease has expired is added again, because its connection is still open.
--- include destination
--- role: drains
for _, slot in ipairs(request.slots) do
  if request.leaseMs == 0 then
    call('ZREM', slotsOf(slot.destination), slot.id)
  else
    call('ZADD', slotsOf(slot.destination), now + request.leaseMs, slot.id)
    call('ZADD', DESTINATION_EXPIRY, now + DESTINATION_TTL_MS, slot.destination)
  end
end
return done('0')
