--- Changes a setting. ARGV field, value or '' for none, group that it is about.
--- include step state leaving
if ARGV[3] == '' then
  call('HDEL', SETTINGS, ARGV[2])
else
  call('HSET', SETTINGS, ARGV[2], ARGV[3])
end
if call('ZREM', HELD, ARGV[4]) == 1 and ARGV[4] ~= '' then lineUp(ARGV[4]) end
call('ZADD', WAKE, 0, 1)
return done('')
