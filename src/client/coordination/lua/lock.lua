--- KEYS lock, tokens; ARGV owner, ms. Returns the token, or 0 if somebody else has the lock.
--- include own
own(KEYS[1], 'string')
own(KEYS[2], 'string')
local held = call('GET', KEYS[1])
if held then
  local token, owner = string.match(held, '^(%d+) (.*)$')
  return owner == ARGV[1] and token or '0'
end
-- A store that has lost its data must not give a token again.
if call('EXISTS', KEYS[2]) == 0 then call('SET', KEYS[2], math.floor(now)) end
local token = string.format('%.0f', call('INCR', KEYS[2]))
call('SET', KEYS[1], token .. ' ' .. ARGV[1], 'PX', ARGV[2])
return token
