--- The keys of the logins' outboxes (login-outboxes.ts), and the accounting of their size.
---
--- KEYS  the queue's `seq`, which tells Helios that this is a queue script; then those named here
local _, state, due, sizes, holders, failures, drops = unpack(KEYS)
local time = redis.call('TIME')
local now = time[1] * 1000 + math.floor(time[2] / 1000)

local function outboxOf(login) return due .. ':' .. login end

local function bytesOf(event)
  local OVERHEAD_BYTES = 100
  return #event + OVERHEAD_BYTES
end

-- Returns the size of all outboxes.
local function resize(login, bytes)
  if tonumber(redis.call('ZINCRBY', sizes, bytes, login)) <= 0 then redis.call('ZREM', sizes, login) end
  return redis.call('HINCRBY', state, 'outbox-bytes', bytes)
end

local function deleteOutbox(login)
  redis.call('DEL', outboxOf(login))
  redis.call('ZREM', due, login)
  redis.call('HDEL', holders, login)
  redis.call('HDEL', failures, login)
  return resize(login, 0 - (redis.call('ZSCORE', sizes, login) or 0))
end

local function countDropped(login, count)
  local before = redis.call('HGET', drops, login)
  local total = count + (before and cjson.decode(before).count or 0)
  redis.call('HSET', drops, login, string.format('{"count":%.0f,"at":%.0f}', total, now))
end
