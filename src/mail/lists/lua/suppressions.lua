--- Shared prelude of the scripts that add suppressions. suppression-entry.ts describes a member.
local entries, expiries = KEYS[1], KEYS[2]
local function memberOf(name)
  return redis.call('ZRANGEBYLEX', entries, '[' .. name .. '\t', '(' .. name .. '\n')[1]
end
local function parse(member)
  return string.match(member, '^([^\t]*)\t([^\t]*)')
end
local function expires(member)
  return select(2, parse(member)) ~= ''
end
local function endOf(member)
  return tonumber((select(2, parse(member)))) or math.huge
end

local function deleteExpired()
  local now = redis.call('TIME')[1] .. '000'
  for _, name in ipairs(redis.call('ZRANGEBYSCORE', expiries, 0, now, 'LIMIT', 0, 100)) do
    local member = memberOf(name)
    if member and expires(member) then redis.call('ZREM', entries, member) end
    redis.call('ZREM', expiries, name)
  end
end

-- An entry is replaced only by one that lasts longer. Returns true if the member was written.
local function put(member, old)
  if old and endOf(member) <= endOf(old) then return false end
  local name, expiry = parse(member)
  redis.call('ZADD', entries, 0, member)
  if old then
    redis.call('ZREM', entries, old)
    redis.call('ZREM', expiries, name)
  end
  if expiry ~= '' then redis.call('ZADD', expiries, expiry, name) end
  return true
end
