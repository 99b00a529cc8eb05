--- Notifies event subscribers, callers awaiting a result, and parent jobs.
--- The `links` hash contains:
---
---   <id>     -> `<ms> <part> <parent>`: the result's TTL (0 if not kept), and the parent job
---               ('' for none) with the part that receives the result. A `?` after the part
---               means that the parent runs even if this job is dead-lettered
---   ` <id>`  -> the number of unfinished children. The job is held until this reaches 0
---
--- Other jobs have no entry, and cost nothing without subscribers. A result is `+<JSON>`,
--- a missing result is `!<reason>`, and progress is `~<JSON>`.
---
--- Call tell() after each job event. `text` is the result, progress or failure reason.
local listened, isTold
local function tell(kind, id, text, isAwaited)
  local LINKS, EVENTS = keyOf('links'), keyOf('events')
  if listened == nil then listened = call('HGET', SETTINGS, 'listened') end
  local isEnd = kind == 'completed' or kind == 'died' or kind == 'removed'
  local link = isEnd and call('HGET', LINKS, id)
  if link and kind == 'completed' then text = text or '+' end
  if listened and tonumber(listened) <= now then
    call('HDEL', SETTINGS, 'listened')
    listened = false
  end
  if link or isAwaited or listened then
    local isLarge = text and #text > EVENT_BYTES_MAX
    call('XADD', EVENTS, 'MAXLEN', '~', EVENTS_MAX, '*',
      'event', kind, 'id', id, isLarge and 'large' or 'text', not isLarge and text or '')
    if not isTold then call('PEXPIRE', EVENTS, EVENTS_MS) end
    isTold = true
  end
  if not link then return end
  local ms, part, isOptional, parent = match(link, '^(%d+) (%d+)(%??) (.*)$')
  if kind == 'completed' and ms ~= '0' then
    call('SET', keyOf('result:' .. id), text, 'PX', ms)
  else
    call('DEL', keyOf('result:' .. id))
  end
  if kind ~= 'died' then call('HDEL', LINKS, id, ' ' .. id) end
  if parent == '' or call('HEXISTS', LINKS, ' ' .. parent) == 0 then return end
  local state = call('HGET', STATE, parent)
  if kind == 'died' and isOptional == '' then
    local start, data = match(state or '', '^w(%d+ %S* %d+ %d+ %d+ %d+ %d+ )[^\n]*(.*)$')
    if not start or call('ZREM', DELAYED, parent) == 0 then return end
    local reason = 'job ' .. id .. ' has died, which it waits for'
    call('ZADD', DEAD, now, parent)
    call('HSET', STATE, parent, 'd' .. start .. reason .. data)
    call('HINCRBY', COUNTS, 'dead', 1)
    return tell('died', parent, reason)
  end
  if kind == 'died' then
    text = '!' .. text
    call('HSET', LINKS, id, ms .. ' 0 ')
  end
  if kind ~= 'removed' then call('SET', keyOf('job:' .. parent .. ':' .. part), text or '+') end
  if call('HINCRBY', LINKS, ' ' .. parent, -1) > 0 then return end
  -- It waits for nothing else. The next lease makes it ready, also if it had died meanwhile.
  call('HDEL', LINKS, ' ' .. parent)
  if not state then return end
  call('ZREM', DEAD, parent)
  call('ZADD', DELAYED, now, parent)
  call('HSET', STATE, parent, 'w' .. sub(state, 2))
  call('ZADD', WAKE, 0, 1)
end
