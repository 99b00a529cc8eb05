--- Adding jobs: add() for each, then addAll(). ARGV of a job begin at `at`: id, 9 - priority,
--- group, delay ms, its keys, and its state from `tries` on. Its keys are '' or how many there are
--- of each: `<data, 0 or 1> <parts> <idempotency key, 0 or 1>`; they begin with KEYS[key]. For a
--- job that others wait for, or that waits for others (following.lua), ` <1 if it waits> <link>` is
--- behind them. The word that add() returns is '?' if a part is missing.
local states, texts, used, delayed, links = {}, {}, 0, {}, nil
-- `paused` in the settings, if the caller has read it.
local paused
local function keysOf(at)
  local data, parts, owner, link = match(ARGV[at + 4], '^(%d) (%d+) (%d) ?(.*)$')
  return tonumber(data), tonumber(parts), tonumber(owner), link
end
-- The state without the data, which go to their own key.
local function addKeys(key, at, state)
  local data, parts, _, link = keysOf(at)
  local first, last = key + data, key + data + parts - 1
  if parts > 0 and call('EXISTS', unpack(KEYS, first, last)) < parts then return nil end
  for part = first, last do call('PERSIST', KEYS[part]) end
  if link ~= '' then
    links = links or {}
    links[#links + 1] = { ARGV[at], match(link, '^(%d) (%d+ %S+ (.*))$') }
  end
  if data == 0 then return state end
  local line = match(state, '^[^\n]*')
  texts[#texts + 1] = KEYS[key]
  texts[#texts + 1] = sub(state, #line + 2)
  return line
end
local function add(key, at, seq)
  local id, digit, group, delay, keys, state = unpack(ARGV, at, at + 5)
  if keys ~= '' then state = addKeys(key, at, state) end
  if not state then return '?' end
  local position = positionOf(digit, seq)
  if delay == '0' then
    toReady(id, group, position)
  else
    delayed[#delayed + 1] = math.min(now + delay, HELD_UNTIL)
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
    local fields, children = {}, {}
    for _, link in ipairs(links) do
      local id, waits, own, parent = unpack(link)
      fields[#fields + 1], fields[#fields + 2] = id, own
      if waits == '1' then children[id] = children[id] or 0 end
      if parent ~= '' then children[parent] = (children[parent] or 0) + 1 end
      -- That of a former job with this id.
      call('DEL', keyOf('result:' .. id))
    end
    for at = 2, #delayed, 2 do
      local id, count = delayed[at], children[delayed[at]] or 0
      if count > 0 then
        delayed[at - 1] = HELD_UNTIL
        fields[#fields + 1], fields[#fields + 2] = ' ' .. id, count
      end
    end
    call('HSET', keyOf('links'), unpack(fields))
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
