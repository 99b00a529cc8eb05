--- Changes a setting, or deletes it if the value is ''. `group` is the job group that it affects.
--- include step state leaving
--- role: drains
local field, value, group = ARGV[2], ARGV[3], ARGV[4]
if value == '' then
  call('HDEL', SETTINGS, field)
else
  call('HSET', SETTINGS, field, value)
end
if call('ZREM', HELD, group) == 1 and group ~= '' then lineUp(group) end
call('ZADD', WAKE, 0, 1)
return done('')
