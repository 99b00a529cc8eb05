--- Suppresses the recipients of unknown-mailbox replies, unless other outcomes cast doubt on them.
--- KEYS: the entries, their expiries, `delivered` and `doubted` (list-keys.ts). ARGV: the
--- JSON that weigh() in suppression-store.ts writes. Returns the fields of WeighedOutcomes.
---
--- A destination's record has its latest refusals, and the time of each source's last delivery.
--- The source '' stands for all nodes, and for a late bounce. Times are those of the mail nodes.
--- include suppressions
--- role: adds
local DELIVERED, DOUBTED = KEYS[3], KEYS[4]
local RUN_LENGTH, REFUSALS_MAX, ADDRESSES_MAX = 5, 20, 20000
local DAY_MS, DOUBT_TTL_MS = 86400000, 30 * 86400000
local batch = cjson.decode(ARGV[1])
local suppressed, doubted, withdrawn, isFull = {}, {}, {}, 0
local records, changed = {}, {}

local function recordOf(destination)
  if records[destination] == nil then
    local text = redis.call('GET', batch.runPrefix .. destination)
    records[destination] = text and cjson.decode(text)
  end
  return records[destination]
end

local function score(at) return string.format('%.3f', at) end
local function digestOf(name) return string.sub(redis.sha1hex(name), 1, 12) end
-- Every late bounce follows a delivery, which therefore must not reset its doubt.
local function doubtOf(refusal)
  return digestOf(refusal.name) .. (refusal.source == '' and '+' or '')
end

-- Removes an automatic suppression that was added between these times.
local function withdraw(name, from, to)
  local member = memberOf(name)
  local addedAt = member and tonumber(string.match(member, '^[^\t]*\t%d+\t(%d+)\tbounce\t') or '')
  if not addedAt or addedAt < from or addedAt > to then return end
  redis.call('ZREM', entries, member)
  redis.call('ZREM', expiries, name)
  withdrawn[#withdrawn + 1] = name
end

local function doubt(refusal, at)
  redis.call('ZADD', DOUBTED, 'NX', score(at), doubtOf(refusal))
  if refusal.addedAt then withdraw(refusal.name, refusal.addedAt, refusal.addedAt) end
  refusal.addedAt = nil
end

local function noteDelivery(outcome)
  local at = outcome.at
  redis.call('ZADD', DELIVERED, score(at), digestOf(outcome.name))
  redis.call('ZREM', DOUBTED, digestOf(outcome.name))
  withdraw(outcome.name, 0, at)
  for _, destination in ipairs(outcome.destinations) do
    local record = recordOf(destination)
    if record then
      -- This message has shown that those sources are sick.
      for _, refusal in ipairs(record.refusals) do
        local isInRun = refusal.at > (record.deliveries[refusal.source] or 0)
        if isInRun and outcome.overruled[refusal.source] then doubt(refusal, at) end
      end
      for _, source in ipairs({ outcome.source, '' }) do
        record.deliveries[source] = math.max(record.deliveries[source] or 0, at)
      end
      changed[destination] = true
    end
  end
end

-- True if the refusals since the last delivery by `source` are a run. It is then withdrawn.
local function withdrawRun(record, latest, source)
  local function isAlike(refusal)
    return refusal.gist == latest.gist and (source == '' or refusal.source == source)
  end
  local since, length = record.deliveries[source] or 0, 0
  for _, refusal in ipairs(record.refusals) do
    if isAlike(refusal) and refusal.at > since then length = length + 1 end
  end
  if length < RUN_LENGTH then return false end
  for _, refusal in ipairs(record.refusals) do
    -- A transaction that overlapped the last delivery may have been refused after it.
    local isInRun = math.max(refusal.at, refusal.endedAt or 0) > since
    if isAlike(refusal) and isInRun then doubt(refusal, latest.at) end
  end
  return true
end

local function suppress(member)
  local old = memberOf(parse(member))
  local hasRoom = redis.call('ZCARD', entries) < batch.max.all
    and redis.call('ZCARD', expiries) < batch.max.bounces
  if not old and not hasRoom then
    isFull = 1
  elseif put(member, old) then
    suppressed[#suppressed + 1] = (parse(member))
  end
end

local function noteRefusal(outcome)
  local at, source, destination = outcome.at, outcome.source, outcome.destinations[1]
  local record = recordOf(destination) or { refusals = {}, deliveries = {} }
  local doubtedAt = tonumber(redis.call('ZSCORE', DOUBTED, doubtOf(outcome)) or '')
  if doubtedAt and at > doubtedAt + 1 then
    local hasDelivered = (record.deliveries[source] or 0) > doubtedAt
    if hasDelivered or at - doubtedAt >= DAY_MS then return suppress(outcome.member) end
  end

  local latest = { name = outcome.name, gist = outcome.gist, source = source, at = at }
  latest.endedAt = outcome.endedAt
  local refusals = { latest }
  for _, refusal in ipairs(record.refusals) do
    if refusal.name == latest.name then
      latest.addedAt = refusal.addedAt
    elseif #refusals < REFUSALS_MAX and at - refusal.at < DAY_MS then
      refusals[#refusals + 1] = refusal
    end
  end
  record.refusals, records[destination], changed[destination] = refusals, record, true

  local deliveredAt = source ~= '' and redis.call('ZSCORE', DELIVERED, digestOf(outcome.name))
  local wasDelivered = deliveredAt and at - deliveredAt < DAY_MS
  local isRun = withdrawRun(record, latest, '') or withdrawRun(record, latest, source)
  if doubtedAt or wasDelivered or isRun then
    doubt(latest, at)
    doubted[#doubted + 1] = outcome.name
  else
    suppress(outcome.member)
    latest.addedAt = outcome.addedAt
  end
end

-- This member of DOUBTED tells since when only backup MX hosts have answered for a domain.
local function silenceOf(domain) return digestOf(domain) .. '@' end

-- A backup's refusal counts if it is repeated a day later, within one such silence.
local function noteBackup(outcome)
  local own, silence = digestOf(outcome.name) .. '-', silenceOf(string.match(outcome.name, '^%S*'))
  if not outcome.member then return redis.call('ZREM', DOUBTED, own) end
  redis.call('ZADD', DOUBTED, 'NX', score(outcome.at), silence)
  local silentAt = tonumber(redis.call('ZSCORE', DOUBTED, silence))
  local doubtedAt = tonumber(redis.call('ZSCORE', DOUBTED, own) or 0)
  if doubtedAt < silentAt then
    redis.call('ZADD', DOUBTED, score(math.max(outcome.at, silentAt)), own)
  elseif outcome.at - doubtedAt >= DAY_MS then
    return suppress(outcome.member)
  end
  doubted[#doubted + 1] = outcome.name
end

deleteExpired()
for _, domain in ipairs(batch.answered) do redis.call('ZREM', DOUBTED, silenceOf(domain)) end
local latestAt = 0
for _, outcome in ipairs(batch.outcomes) do
  if outcome.isBackup then
    noteBackup(outcome)
  elseif outcome.member then
    noteRefusal(outcome)
  else
    noteDelivery(outcome)
  end
  latestAt = math.max(latestAt, outcome.at)
end
-- In the order of the batch, because that of pairs() may differ between stores.
for _, outcome in ipairs(batch.outcomes) do
  for _, destination in ipairs(outcome.destinations) do
    local record = changed[destination] and records[destination]
    changed[destination] = nil
    if record then
      for source, at in pairs(record.deliveries) do
        if latestAt - at > DAY_MS then record.deliveries[source] = nil end
      end
      local ttlMs = math.max(1, math.ceil(record.refusals[1].at + DAY_MS - latestAt))
      redis.call('SET', batch.runPrefix .. destination, cjson.encode(record), 'PX', ttlMs)
    end
  end
end
for _, limit in ipairs({ { DELIVERED, DAY_MS }, { DOUBTED, DOUBT_TTL_MS } }) do
  local key, ttlMs = unpack(limit)
  redis.call('ZREMRANGEBYSCORE', key, '-inf', score(latestAt - ttlMs))
  redis.call('ZREMRANGEBYRANK', key, 0, -ADDRESSES_MAX - 1)
  redis.call('PEXPIRE', key, string.format('%.0f', ttlMs))
end
return { suppressed, doubted, withdrawn, isFull }
