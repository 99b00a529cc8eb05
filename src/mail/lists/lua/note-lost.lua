--- Lists records as lost, unless they have been written or removed meanwhile. ARGV their fields in
--- the sealed hash. put-record.lua takes them off the list.
--- include ../../../client/jobs/lua/allow-oom
--- role: drains
local sealed, lost = KEYS[1], KEYS[2]
for _, field in ipairs(ARGV) do
  local record, tombstone = unpack(redis.call('HMGET', sealed, field, 'removed:' .. field))
  if not record and not tombstone then redis.call('SADD', lost, field) end
end
