--- Adds the jobs of each message together with its idempotency key, unless the key is in use.
--- ../idempotency-keys.ts describes the keys.
---
--- KEYS  the keys of each job (client/jobs/lua/adding.lua)
--- ARGV  for each message: its login's digest, its key's digest, its queue ID, its fingerprint,
---       the login's limit, how many KEYS and jobs it has, and the arguments of those jobs
---
--- Returns a word per message:
---   <id>:<fingerprint>  the record of the key, which is new or from an earlier message
---   #<ms>               the login has too many keys; some expire after this time
---   !<ms> or ?          the refusal of enqueue.lua
--- include ../../../client/jobs/lua/step
--- include ../../../client/jobs/lua/clock
--- role: adds
local function enqueue(KEYS, ARGV)
--- include ../../../client/jobs/lua/enqueue
end

local HOUR_MS, MESSAGE_ARGS = 3600000, 7
local usages = {}
-- A key counts until the last key of its hour has expired.
local function usageOf(login)
  if usages[login] then return usages[login] end
  local usage = { key = keyOf('once:' .. login), count = 0, added = 0 }
  usage.freeInMs = KEY_LIFETIME_MS
  local hours = call('HGETALL', usage.key)
  for at = 1, #hours, 2 do
    local leftMs = (hours[at] + 1) * HOUR_MS + KEY_LIFETIME_MS - now
    if leftMs > 0 then
      usage.count = usage.count + hours[at + 1]
      usage.freeInMs = math.min(usage.freeInMs, leftMs)
    else
      call('HDEL', usage.key, hours[at])
    end
  end
  usages[login] = usage
  return usage
end

local jobKeys, jobArgs = { unpack(KEYS, 1, STEP_KEY) }, { '', KEY_LIFETIME_MS }
local names, wordOf, newMessages = {}, {}, {}
local argAt, keyAt, jobCount = 2, FIRST_KEY, 0
while argAt <= #ARGV do
  local login, digest, id, fingerprint, limit, keys, jobs =
    unpack(ARGV, argAt, argAt + MESSAGE_ARGS - 1)
  local nextArg, nextKey = argAt + MESSAGE_ARGS + jobs * JOB_ARGS, keyAt + keys
  local name = keyOf('once:' .. login .. ':' .. digest)
  names[#names + 1] = name
  wordOf[name] = wordOf[name] or call('GET', name)
  local usage = not wordOf[name] and usageOf(login)
  if usage and usage.count >= tonumber(limit) then
    wordOf[name] = '#' .. usage.freeInMs
  elseif usage then
    usage.count = usage.count + 1
    wordOf[name] = id .. ':' .. fingerprint
    local firstJob = tonumber(jobs) > 0 and jobCount + 1
    newMessages[#newMessages + 1] =
      { name = name, fingerprint = fingerprint, usage = usage, firstJob = firstJob }
    for at = argAt + MESSAGE_ARGS, nextArg - 1 do jobArgs[#jobArgs + 1] = ARGV[at] end
    for at = keyAt, nextKey - 1 do jobKeys[#jobKeys + 1] = KEYS[at] end
    jobCount = jobCount + jobs
  end
  argAt, keyAt = nextArg, nextKey
end

local jobWords = {}
if jobCount > 0 then
  jobArgs[#jobArgs + 1] = 'all'
  for word in string.gmatch(enqueue(jobKeys, jobArgs), '%S+') do jobWords[#jobWords + 1] = word end
end
-- The jobs of a message share their body, so they are all added or all refused.
for _, message in ipairs(newMessages) do
  local name, word = message.name, jobWords[message.firstJob] or '+'
  if match(word, '^[!?]') then
    wordOf[name] = word
  else
    call('SET', name, wordOf[name], 'PX', KEY_LIFETIME_MS)
    message.usage.added = message.usage.added + 1
  end
end
local reply = {}
for at, name in ipairs(names) do reply[at] = wordOf[name] end
for _, message in ipairs(newMessages) do
  local usage = message.usage
  if usage.added > 0 then
    call('HINCRBY', usage.key, math.floor(now / HOUR_MS), usage.added)
    call('PEXPIRE', usage.key, KEY_LIFETIME_MS + HOUR_MS)
    usage.added = 0
  end
end
return done(table.concat(reply, ' '))
