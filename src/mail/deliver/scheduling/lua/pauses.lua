--- The pause records of the delivery in `request.route`. scopes.ts explains scopes and paths.
---
--- A record maps each failing path to its pause: consecutive failures, backoff round, start, end,
--- probe, and the nodes that use the path.
local route = request.route
-- The scopes, narrowest first and by kind, and their records by field.
local scopes, scopeOf, records = {}, {}, {}

local function loadPauses()
  local fields = {}
  local function add(kind, name, path)
    scopeOf[kind] = { name = name, field = name .. 'PAUSE_SUFFIX', path = path or route.path }
    scopes[#scopes + 1], fields[#fields + 1] = scopeOf[kind], scopeOf[kind].field
  end
  local at = ' at ' .. route.servers .. (route.login and ' as ' .. route.login or '')
  local forSender = at .. ' for sender '
  local ofUser = route.user and ' (login ' .. route.user .. ')' or ''
  local sender = route.sender .. ofUser
  add('mailbox', 'mailbox' .. forSender .. sender .. ' to ' .. route.mailbox)
  if route.domain then add('senderToDomain', route.domain .. forSender .. sender) end
  add('namedAddress', 'mail' .. forSender .. route.address .. ofUser, '*')
  add('namedSender', 'mail' .. forSender .. sender, '*')
  add('sharedAddress', 'mail' .. forSender .. route.address .. ' (all logins)', '*')
  add('sharedSender', 'mail' .. forSender .. route.sender .. ' (all logins)', '*')
  if route.returnDomain then
    add('namedReturn', 'mail' .. forSender .. route.returnDomain .. ofUser, '*')
    add('sharedReturn', 'mail' .. forSender .. route.returnDomain .. ' (all logins)', '*')
  end
  add('sender', 'mail' .. forSender .. sender)
  if route.user then
    if route.domain then add('userToDomain', route.domain .. forSender .. '*' .. ofUser) end
    add('user', 'mail' .. forSender .. '*' .. ofUser)
  end
  if route.domain then add('domain', route.domain .. at) end
  add('allMail', 'mail' .. at)
  if route.tls then add('tls', 'TLS (' .. route.tls .. ')' .. at) end
  if route.login then
    local name = 'login ' .. route.login .. ' at ' .. route.servers
    add('login', name, route.credentials)
    add('token', name)
  end
  add('servers', route.servers)
  for i, text in ipairs(call('HMGET', PAUSES, unpack(fields))) do
    records[fields[i]] = text and cjson.decode(text) or nil
  end
end

local function pauseOf(scope)
  return scope and records[scope.field] and records[scope.field].paths[scope.path]
end

local function isWaiting(pause) return now >= pause.startedAt and now < pause.endsAt end

local function parkingOf(scope) return sub(redis.sha1hex(scope.field .. scope.path), 1, 12) end

-- Also summarizes the paths for operators.
local function savePauses(field)
  local record = records[field]
  record.endsAt, record.reason = 0, ''
  for path, pause in pairs(record.paths) do
    if now - pause.failedAt > PAUSE_TTL_MS then
      record.paths[path] = nil
    elseif pause.endsAt > record.endsAt then
      record.endsAt, record.reason = pause.endsAt, pause.reason
    end
  end
  if record.endsAt == 0 then call('ZREM', PAUSED, field) end
  if next(record.paths) then return call('HSET', PAUSES, field, cjson.encode(record)) end
  call('HDEL', PAUSES, field)
  call('ZREM', PAUSE_EXPIRY, field)
end

-- Maps each node to the highest value that measure() returns for its pauses.
local function byNode(measure)
  local found = {}
  for _, record in pairs(records) do
    for _, pause in pairs(record.paths) do
      local value = measure(pause)
      for node in pairs(value and pause.nodes or {}) do
        found[node] = math.max(found[node] or value, value)
      end
    end
  end
  return found
end
