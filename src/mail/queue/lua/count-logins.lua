--- Adds a batch to the counters by login and day (login-counts.ts). A repeat adds nothing.
--- Runs even if the store is out of memory, so that no retry restores a purged login's counts.
---
--- KEYS  the number of the caller's last batch, the prefix of the days' keys
--- ARGV  the batch's number, the days to keep; then for each row its day, its login and its counts
--- include ../../../client/jobs/lua/allow-oom
--- role: drains
local lastBatch, dayPrefix = unpack(KEYS)
local batch, daysKept = tonumber(ARGV[1]), tonumber(ARGV[2])
local FIRST_ROW, DAY_SECONDS = 3, 86400
if tonumber(redis.call('GET', lastBatch) or 0) >= batch then return 0 end
redis.call('SET', lastBatch, batch, 'EX', DAY_SECONDS)
local today = math.floor(redis.call('TIME')[1] / DAY_SECONDS)
for at = FIRST_ROW, #ARGV, 3 do
  -- A later day comes from a wrong clock.
  local day, login, added = math.min(ARGV[at], today), ARGV[at + 1], ARGV[at + 2]
  if day > today - daysKept then
    local key, sums = dayPrefix .. day, {}
    local nextStored = string.gmatch(redis.call('HGET', key, login) or '', '%d+')
    for count in string.gmatch(added, '%d+') do
      sums[#sums + 1] = string.format('%d', count + (nextStored() or 0))
    end
    redis.call('HSET', key, login, table.concat(sums, ' '))
    redis.call('EXPIREAT', key, string.format('%d', (day + daysKept) * DAY_SECONDS))
  end
end
return 1
