--- Names the keys of the queue and makes the step idempotent: a repeated step returns its recorded
--- reply. The step number is '' in a script that runs inside another step (then-lease.lua).
---
--- READ_STEP is GETEX, which counts as a write and so lets the step run when the store is out of
--- memory (see allow-oom.lua). It is GET in steps that add new work.
---
--- journal.ts replaces `journal` with the function of journal.lua for steps that need it.
local KEY_NAMES, STEP = unpack(KEYS, 1, STEP_KEY)
local call = redis.call
local journal = false
local stepNumber = ARGV[1]
local last = stepNumber ~= '' and call('READ_STEP', STEP)
if last then
  local number, reply = string.match(last, '^(%d+) (.*)$')
  if number == stepNumber then return reply end
  if number and tonumber(number) > tonumber(stepNumber) then
    return redis.error_reply('STALE the caller has gone on to a later step')
  end
end
local function done(reply)
  if stepNumber ~= '' then call('SET', STEP, stepNumber .. ' ' .. reply, 'PX', 86400000) end
  return reply
end
local sub, match, format = string.sub, string.match, string.format
-- The id in the name of a job's key, which differs from SEQ after the same start.
local idStart = #SEQ + 2
local function idOf(key) return sub(key, idStart) end
-- Another key of the queue.
local function keyOf(name) return sub(SEQ, 1, idStart - 5) .. name end
