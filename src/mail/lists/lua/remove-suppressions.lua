--- Removes the members in ARGV. An entry that was replaced since the caller read it stays.
--- include ../../../client/jobs/lua/allow-oom
--- include suppressions
--- role: drains
local permanent = {}
for _, member in ipairs(ARGV) do
  if not expires(member) then
    permanent[#permanent + 1] = member
  elseif redis.call('ZREM', entries, member) == 1 then
    redis.call('ZREM', expiries, identityOf(member))
  end
end
if #permanent > 0 then redis.call('ZREM', entries, unpack(permanent)) end
return 1
