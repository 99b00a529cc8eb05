--- Undoes whatever an owner has: its lock, its place among the waiters, and a call that is still on
--- its way.
--- include lock-step
--- role: drains
if holder == owner then call('DEL', LOCK) end
if call('EXISTS', WAITERS) == 1 then removeWaiters(owner) end
return done('')
