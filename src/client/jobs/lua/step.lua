--- Names of the keys. A step that was executed already returns its recorded reply. A part of a step
--- has no number.
---
--- READ_STEP is GETEX, which counts as a write and so lets the step run when the store is out of
--- memory (see allow-oom.lua). It is GET in steps that add new work.
local KEY_NAMES, STEP = unpack(KEYS, 1, STEP_KEY)
local call = redis.call
local last = ARGV[1] ~= '' and call('READ_STEP', STEP)
if last then
  local number, reply = string.match(last, '^(%d+) (.*)$')
  if number == ARGV[1] then return reply end
  if number and tonumber(number) > tonumber(ARGV[1]) then
    return redis.error_reply('STALE the caller has gone on to a later step')
  end
end
local function done(reply)
  if ARGV[1] ~= '' then call('SET', STEP, ARGV[1] .. ' ' .. reply, 'PX', 86400000) end
  return reply
end
local sub, match, format = string.sub, string.match, string.format
-- The id in the name of a job's key, which differs from SEQ after the same start.
local idStart = #SEQ + 2
local function idOf(key) return sub(key, idStart) end
-- Another key of the queue.
local function keyOf(name) return sub(SEQ, 1, idStart - 5) .. name end
