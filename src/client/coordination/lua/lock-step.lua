--- Names the keys of a lock, and makes the call run at most once. A caller has one call in flight,
--- with a rising number. A repeat gets the recorded reply, and a superseded call does nothing.
--- include own
local LOCK, TOKENS, LAST_CALL, WAITERS, ALIVE = unpack(KEYS)
local callNumber, owner = ARGV[1], ARGV[2]
own(LOCK, 'string')
own(LAST_CALL, 'string')
local lastNumber, lastReply = string.match(call('GET', LAST_CALL) or '', '^(%d+) (.*)$')
if lastNumber and tonumber(lastNumber) >= tonumber(callNumber) then return lastReply end
local function done(reply)
  call('SET', LAST_CALL, callNumber .. ' ' .. reply, 'PX', LATE_CALL_MS)
  return reply
end
local held = call('GET', LOCK)
local token, holder = string.match(held or '', '^(%d+) (%S*)')
local function removeWaiters(...)
  call('ZREM', WAITERS, ...)
  call('ZREM', ALIVE, ...)
end
