--- Deletes up to `request.max` expired destinations and as many pauses. Returns their number, and
--- whether any mail is parked.
--- include destination
--- role: drains
local names = call('ZRANGEBYSCORE', DESTINATION_EXPIRY, '-inf', now, 'LIMIT', 0, request.max)
for _, name in ipairs(names) do deleteDestination(name) end
local scopes = call('ZRANGEBYSCORE', PAUSE_EXPIRY, '-inf', now, 'LIMIT', 0, request.max)
for _, scope in ipairs(scopes) do
  call('HDEL', PAUSES, scope)
  call('ZREM', PAUSED, scope)
  call('ZREM', PAUSE_EXPIRY, scope)
end
return done(cjson.encode({ deleted = #names + #scopes, hasParked = call('EXISTS', PARKING) == 1 }))
