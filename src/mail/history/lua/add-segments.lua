--- Extends the index and replaces buckets of the counts, unless another node has been faster.
---
--- KEYS  the index, the counts
--- ARGV  the last ID in the index, the time of the oldest bucket to keep, the number of segments,
---       ID and text of each segment, then time and text of each bucket
--- role: adds
local index, counts = unpack(KEYS)
local expectedId, keepFrom, segmentCount = unpack(ARGV, 1, 3)
local FIRST_SEGMENT = 4
local firstBucket = FIRST_SEGMENT + 2 * segmentCount
local last = redis.call('XREVRANGE', index, '+', '-', 'COUNT', 1)[1]
if (last and last[1] or '0-0') ~= expectedId then return 0 end
for at = FIRST_SEGMENT, firstBucket - 1, 2 do
  local id, segment = ARGV[at], ARGV[at + 1]
  redis.call('XADD', index, id, 'segment', segment)
end
for at = firstBucket, #ARGV, 2 do
  local time, bucket = ARGV[at], ARGV[at + 1]
  redis.call('ZREMRANGEBYSCORE', counts, time, time)
  redis.call('ZADD', counts, time, bucket)
end
redis.call('ZREMRANGEBYSCORE', counts, '-inf', '(' .. keepFrom)
return 1
