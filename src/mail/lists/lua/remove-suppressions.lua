--- Removes the members in ARGV. An entry that was replaced since the caller read it stays.
--- include ../../../client/jobs/lua/allow-oom
--- role: drains
local entries, expiries = KEYS[1], KEYS[2]
local permanent = {}
for _, member in ipairs(ARGV) do
  local name = string.match(member, '^([^\t]*)\t%d')
  if not name then
    permanent[#permanent + 1] = member
  elseif redis.call('ZREM', entries, member) == 1 then
    redis.call('ZREM', expiries, name)
  end
end
if #permanent > 0 then redis.call('ZREM', entries, unpack(permanent)) end
return 1
