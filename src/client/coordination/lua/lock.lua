--- Acquires a lock. Returns its fencing token, or 0 if another owner holds it.
--- include own
--- role: drains
local LOCK, TOKENS = KEYS[1], KEYS[2]
local owner, ttlMs = ARGV[1], ARGV[2]
own(LOCK, 'string')
own(TOKENS, 'string')
local held = call('GET', LOCK)
if held then
  local token, holder = string.match(held, '^(%d+) (.*)$')
  return holder == owner and token or '0'
end
-- A store that has lost its data must not give a token again.
if call('EXISTS', TOKENS) == 0 then call('SET', TOKENS, math.floor(now)) end
local token = string.format('%.0f', call('INCR', TOKENS))
call('SET', LOCK, token .. ' ' .. owner, 'PX', ttlMs)
return token
