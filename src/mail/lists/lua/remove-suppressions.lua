--- Removes the members in ARGV. An entry that was replaced since the caller read it stays.
local entries, expiries = KEYS[1], KEYS[2]
for _, member in ipairs(ARGV) do
  if redis.call('ZREM', entries, member) == 1 then
    redis.call('ZREM', expiries, string.match(member, '^[^\t]*'))
  end
end
return 1
