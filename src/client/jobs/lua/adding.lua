--- Adds jobs: call add() for each, then addAll(). add() returns '+', or '?' if a part is missing.
---
--- A job has JOB_ARGS arguments, starting at index `at`: id, 9 - priority, group, start
--- (start-time.lua), key layout, and its state from `tries` on. Its keys start at index `key`.
---
--- The layout is '' for a job without keys. Otherwise it counts the keys of each kind:
--- `<data, 0 or 1> <parts> <idempotency key, 0 or 1>`. A job that is awaited or has children
--- (links.lua) appends ` <1 if it has children> <link>`. A job with a ForeignPart (../parts.ts)
--- appends a newline, 1 if the part is confirmed or else 0, and its key.
--- include start-time
local states, texts, used, delayed, links = {}, {}, 0, {}, nil
-- `paused` in the settings, if the caller has read it.
local paused
local function parseLayout(layout)
  local data, parts, owner, link = match(layout, '^(%d) (%d+) (%d) ?([^\n]*)')
  return tonumber(data), tonumber(parts), tonumber(owner), link
end
-- Returns the state without any data that has its own key, or nil if a part is missing.
local function addKeys(key, id, layout, state)
  local data, parts, _, link = parseLayout(layout)
  local first, last = key + data, key + data + parts - 1
  if parts > 0 and call('EXISTS', unpack(KEYS, first, last)) < parts then return nil end
  local isConfirmed, foreign = match(layout, '\n(%d)(.*)')
  if foreign then
    -- In KEYS, this key of another slot would make a sharded store refuse the whole batch.
    local ttl = redis.pcall('PTTL', foreign)
    local isOnOtherShard = type(ttl) ~= 'number'
    if ttl ~= -1 and not (isOnOtherShard and isConfirmed == '1') then return nil end
  end
  for part = first, last do call('PERSIST', KEYS[part]) end
  if link ~= '' then
    links = links or {}
    links[#links + 1] = { id = id, isParent = sub(link, 1, 1) == '1', text = sub(link, 3) }
  end
  if data == 0 then return state end
  local line = match(state, '^[^\n]*')
  texts[#texts + 1] = KEYS[key]
  texts[#texts + 1] = sub(state, #line + 2)
  return line
end
local function add(key, at, seq)
  local id, digit, group, start, layout, state = unpack(ARGV, at, at + JOB_ARGS - 1)
  if layout ~= '' then state = addKeys(key, id, layout, state) end
  if not state then return '?' end
  local position = positionOf(digit, seq)
  local due = start ~= '0' and startTimeOf(start)
  local link = links and links[#links]
  -- A parent is held for its children, and keeps its own start for later.
  if link and link.id == id and link.isParent then link.due, due = due, HELD_UNTIL end
  if not due then
    toReady(id, group, position, seq)
  else
    delayed[#delayed + 1] = due
    delayed[#delayed + 1] = id
  end
  states[used + 1] = id
  states[used + 2] = 'w0 ' .. group .. ' ' .. position .. ' ' .. state
  used = used + 2
  return '+'
end
local function addAll()
  announce()
  if used == 0 then return end
  if links then
    local key = keyOf('links')
    for _, link in ipairs(links) do
      local id = link.id
      call('HSET', key, id, link.text)
      -- An earlier job with this id may have left these behind.
      call('HDEL', key, 'parents ' .. id, 'alone ' .. id, 'due ' .. id)
      call('DEL', keyOf('result:' .. id))
      if link.due then call('HSET', key, 'due ' .. id, link.due) end
    end
  end
  if #delayed > 0 then
    call('ZADD', DELAYED, unpack(delayed))
    call('ZADD', WAKE, 0, 1)
  end
  if #texts > 0 then call('MSET', unpack(texts)) end
  -- Programs of former versions would not find the data of these jobs. They lease nothing from a
  -- queue that has this field.
  local isNew = not paused and call('HSETNX', SETTINGS, 'paused', '0') == 1
  call('HSET', STATE, unpack(states))
  call('HINCRBY', COUNTS, 'enqueued', used / 2)
  return isNew
end
