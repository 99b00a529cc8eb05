--- Replaces the records of destinations (destination-figures.ts), and deletes the expired ones and
--- those beyond the limit. Returns the names whose record another node has changed meanwhile.
---
--- KEYS  the records, their expiry
--- ARGV  the time, the most records, the keys' time to live, the new version; then for each record
---       its name, the version that was read, its expiry and its figures
--- role: adds
local records, expiry = unpack(KEYS)
local now, recordsMax, ttlMs, version = unpack(ARGV, 1, 4)
local FIRST_RECORD, DELETIONS_MAX = 5, 500
local conflicts = {}
for at = FIRST_RECORD, #ARGV, 4 do
  local name, expected, expiresAt, figures = unpack(ARGV, at, at + 3)
  local found = string.match(redis.call('HGET', records, name) or '', '^[^ ]*')
  if found == expected then
    redis.call('HSET', records, name, version .. ' ' .. figures)
    redis.call('ZADD', expiry, expiresAt, name)
  elseif found ~= version then
    conflicts[#conflicts + 1] = name
  end
end
local expired = redis.call('ZCOUNT', expiry, '-inf', now)
local excess = math.max(expired, redis.call('ZCARD', expiry) - recordsMax)
if excess > 0 then
  local names = redis.call('ZRANGE', expiry, 0, math.min(excess, DELETIONS_MAX) - 1)
  redis.call('HDEL', records, unpack(names))
  redis.call('ZREM', expiry, unpack(names))
end
redis.call('PEXPIRE', records, ttlMs)
redis.call('PEXPIRE', expiry, ttlMs)
return conflicts
