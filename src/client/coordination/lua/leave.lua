--- Releases a node's leases, including its leadership. KEYS are NODES and LEADER of leader.lua.
--- include own leader
--- role: drains
local id, start, staysListed = ARGV[1], ARGV[2], ARGV[3] == '1'
local record = call('HGET', NODES, id) or ''
if string.match(record, '^%d+ %S+ (%S+) ') == start then
  if staysListed then
    call('HSET', NODES, id, now .. string.match(record, ' .*'))
  else
    call('HDEL', NODES, id)
  end
end
if holder == start then call('SET', LEADER, term .. ' 0 - ') end
return 1
