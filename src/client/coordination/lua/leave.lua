--- KEYS nodes, leader; ARGV id, start, and 1 if the node stays listed.
--- include own leader
local record = call('HGET', NODES, ARGV[1]) or ''
if string.match(record, '^%d+ %S+ (%S+) ') == ARGV[2] then
  if ARGV[3] == '1' then
    call('HSET', NODES, ARGV[1], now .. string.match(record, ' .*'))
  else
    call('HDEL', NODES, ARGV[1])
  end
end
if holder == ARGV[2] then call('SET', LEADER, term .. ' 0 - ') end
return 1
