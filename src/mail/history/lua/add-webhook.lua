--- Creates the progress record (webhook-progress.ts) of a new webhook, which starts after `cursor`.
--- include ../../../client/jobs/lua/allow-oom
--- role: drains
local state, events = unpack(KEYS)
local field, cursor = unpack(ARGV)
local total = (redis.call('HGET', state, 'trimmed') or 0) + redis.call('XLEN', events)
local position = total - #redis.call('XRANGE', events, '(' .. cursor, '+')
local template = '{"cursor":"%s","position":%.0f,"dropped":0,"retries":[]}'
redis.call('HSETNX', state, field, string.format(template, cursor, position))
