--- Sets the desired state of a node.
--- include own
--- role: drains
local WANTED = KEYS[1]
local id, state = ARGV[1], ARGV[2]
own(WANTED, 'hash')
if state == 'active' then
  call('HDEL', WANTED, id)
else
  call('HSET', WANTED, id, state)
end
return 1
