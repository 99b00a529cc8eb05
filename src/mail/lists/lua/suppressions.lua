--- Shared prelude of the scripts that change suppressions. suppression-entry.ts describes a member.
local entries, expiries = KEYS[1], KEYS[2]
-- The name of the address, followed by the login if the member has one.
local function identityOf(member)
  local name, login = string.match(member, '^([^\t]*)\t[^\t]*\t[^\t]*\t%l*\t(\t[^\t]*)\t')
  return name and name .. login or string.match(member, '^[^\t]*')
end
local function memberOf(identity)
  local name = string.match(identity, '^[^\t]*')
  local members = redis.call('ZRANGEBYLEX', entries, '[' .. name .. '\t', '(' .. name .. '\n')
  for _, member in ipairs(members) do
    if identityOf(member) == identity then return member end
  end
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
  for _, identity in ipairs(redis.call('ZRANGEBYSCORE', expiries, 0, now, 'LIMIT', 0, 100)) do
    local member = memberOf(identity)
    if member and expires(member) then redis.call('ZREM', entries, member) end
    redis.call('ZREM', expiries, identity)
  end
end

-- An entry is replaced only by one that lasts longer. Returns true if the member was written.
local function put(member, old)
  if old and endOf(member) <= endOf(old) then return false end
  local identity, expiry = identityOf(member), select(2, parse(member))
  redis.call('ZADD', entries, 0, member)
  if old then
    redis.call('ZREM', entries, old)
    redis.call('ZREM', expiries, identity)
  end
  if expiry ~= '' then redis.call('ZADD', expiries, expiry, identity) end
  return true
end
