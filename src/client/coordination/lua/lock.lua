--- Acquires a lock, or renews it for its owner. Returns `+<fencing token>`, or `-<n>` if the lock
--- is taken or n waiters are ahead. A call that does not wait ignores the waiters.
---
--- A waiter also gets ` <ticket>`, and sends the ticket with its next call. That restores a place
--- that has expired, because the store has stalled or the waiter has not polled (lock-queues.ts).
--- include lock-step
--- role: drains
local ttlMs, waits, ticket = ARGV[3], ARGV[4] == '1', ARGV[5]
if holder == owner then
  -- A request that arrives after an extension is a late copy, which could shorten the lock.
  local isExtended = string.sub(held, -2) ~= ' 0'
  if not isExtended then call('SET', LOCK, held, 'PX', ttlMs) end
  return done('+' .. token)
end

-- Returns the number of waiters ahead of this one.
local function keepWaiting()
  own(WAITERS, 'zset')
  own(ALIVE, 'zset')
  call('ZADD', ALIVE, now + WAITER_MS, owner)
  call('PEXPIRE', ALIVE, WAITER_MS)
  local silent = call('ZRANGEBYSCORE', ALIVE, '-inf', now, 'LIMIT', 0, 1000)
  -- These were last seen before the store's clock moved back.
  if #silent == 0 then
    silent = call('ZRANGEBYSCORE', ALIVE, now + 2 * WAITER_MS, '+inf', 'LIMIT', 0, 1000)
  end
  if #silent > 0 then removeWaiters(unpack(silent)) end
  if ticket == '' then
    -- Tickets follow the clock, so that they keep rising after the waiters' keys have expired.
    local lastTicket = call('ZRANGE', WAITERS, -1, -1, 'WITHSCORES')[2] or 0
    ticket = string.format('%.0f', math.max(lastTicket + 1, now * 1000))
  end
  call('ZADD', WAITERS, ticket, owner)
  call('PEXPIRE', WAITERS, WAITER_MS)
  return call('ZRANK', WAITERS, owner)
end
if waits and (held or call('EXISTS', WAITERS) == 1) then
  local ahead = keepWaiting()
  if held or ahead > 0 then return done('-' .. ahead .. ' ' .. ticket) end
  removeWaiters(owner)
end
if held then return done('-0') end

own(TOKENS, 'string')
-- A store that has lost its data must not give a token again.
if call('EXISTS', TOKENS) == 0 then call('SET', TOKENS, math.floor(now)) end
token = string.format('%.0f', call('INCR', TOKENS))
call('SET', LOCK, token .. ' ' .. owner .. ' 0', 'PX', ttlMs)
return done('+' .. token)
