--- Changes a value. KEYS value, done; ARGV what (set, swap, add or delete), new value or summand,
--- ms until it expires or '', then for swap the expected value unless there must be none. Returns
--- the sum for add, otherwise 1 or 0.
local call = redis.call
local last = call('GET', KEYS[2])
if last then return last end
local what, value, ttl, expected = unpack(ARGV)
local reply = '1'
if what == 'swap' and (call('GET', KEYS[1]) or nil) ~= expected then
  reply = '0'
elseif what == 'add' then
  call('INCRBY', KEYS[1], value)
  reply = call('GET', KEYS[1])
  if ttl ~= '' then call('PEXPIRE', KEYS[1], ttl) end
elseif what == 'delete' then
  reply = tostring(call('DEL', KEYS[1]))
elseif ttl == '' then
  call('SET', KEYS[1], value)
else
  call('SET', KEYS[1], value, 'PX', ttl)
end
call('SET', KEYS[2], reply, 'PX', 60000)
return reply
