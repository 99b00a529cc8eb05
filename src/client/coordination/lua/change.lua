--- Changes a shared value. `operation` is set, swap, add or delete. `ttl` is in ms, or '' for none.
--- A swap without `expected` requires the key to be absent. Returns the sum for add, else 1 or 0.
--- role: adds
local valueKey, replyKey = KEYS[1], KEYS[2]
local call = redis.call
local last = call('GET', replyKey)
if last then return last end
local operation, value, ttl, expected = unpack(ARGV)
local reply = '1'
if operation == 'swap' and (call('GET', valueKey) or nil) ~= expected then
  reply = '0'
elseif operation == 'add' then
  call('INCRBY', valueKey, value)
  reply = call('GET', valueKey)
  if ttl ~= '' then call('PEXPIRE', valueKey, ttl) end
elseif operation == 'delete' then
  reply = tostring(call('DEL', valueKey))
elseif ttl == '' then
  call('SET', valueKey, value)
else
  call('SET', valueKey, value, 'PX', ttl)
end
call('SET', replyKey, reply, 'PX', 60000)
return reply
