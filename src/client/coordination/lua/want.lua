--- KEYS wanted; ARGV id, state.
--- include own
own(KEYS[1], 'hash')
if ARGV[2] == 'active' then
  call('HDEL', KEYS[1], ARGV[1])
else
  call('HSET', KEYS[1], ARGV[1], ARGV[2])
end
return 1
