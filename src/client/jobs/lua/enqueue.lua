--- KEYS and ARGV of the jobs (adding.lua) after ARGV[2], the ms for which idempotency keys are
--- kept. A job comes after the one that waits for it. With a further argument all are refused if
--- one is. Returns a word for each job: `+` if it is in the queue, the id of the job that has its
--- key, `!<ms>` if the rate of the queue is exceeded for so long, or `?` if one of its parts is
--- missing. A further word says that the queue was not there before.
--- include step clock state ready following adding limits
local count = math.floor((#ARGV - 2) / 6)
local ids, first, owned, parents, key = {}, {}, {}, {}, FIRST_KEY
for i = 1, count do
  local at = i * 6 - 3
  ids[i], first[i] = ARGV[at], key
  if ARGV[at + 4] ~= '' then
    local data, parts, owner, link = keysOf(at)
    key = key + data + parts + owner
    owned[i] = owner == 1 and KEYS[key - 1]
    parents[i] = match(link, '^%d %d+ %S+ (.+)$')
  end
end
local limit
limit, listened, paused = unpack(call('HMGET', SETTINGS, 'limit: enqueue', 'listened', 'paused'))
local free, again = room(' enqueue', limit, 0, count)
-- An unused rate takes them, however many they are.
if ARGV[count * 6 + 3] and free < count then
  free = spending[' enqueue'] and spending[' enqueue'][1] <= now and count or 0
end
local seq = call('INCRBY', SEQ, count) - count
local reply, added, refused, fresh, owners = {}, 0, 0, {}, {}
for i, state in ipairs(call('HMGET', STATE, unpack(ids))) do
  local id, owner = ids[i], owned[i]
  local known = owner and (owners[owner] or call('GET', owner))
  if known then
    reply[i] = known
  elseif state or fresh[id] or parents[i] and not fresh[parents[i]] then
    reply[i] = '+'
  elseif added == free then
    reply[i], refused = '!' .. again - now, refused + 1
  else
    reply[i] = add(first[i], i * 6 - 3, seq + i)
    if reply[i] == '+' then
      added, fresh[id] = added + 1, true
      if owner then owners[owner] = id end
    end
  end
end
if addAll() then reply[count + 1] = 'new' end
if listened then
  for at = 1, used, 2 do tell('added', states[at]) end
end
for owner, id in pairs(owners) do call('SET', owner, id, 'PX', ARGV[2]) end
spend(' enqueue', added)
if refused > 0 then
  call('HINCRBY', COUNTS, 'refused', refused)
  local minute = math.floor(now / 60000)
  local field = 'refused:' .. minute % RECENT_MINUTES
  local at, before = match(call('HGET', COUNTS, field) or '', '^(%d+) (%d+)$')
  if tonumber(at) ~= minute then before = 0 end
  call('HSET', COUNTS, field, minute .. ' ' .. before + refused)
end
return done(table.concat(reply, ' '))
