--- Lets a step skip the jobs that have left the state in which an operator saw them.
---
--- ARGV[2]  the expected states, separated by spaces; '' accepts any state. A time may follow
---          them: a job that has died after it is skipped.
local expectedStates = ARGV[2]
local failedUntil = tonumber(match(expectedStates, '%d+') or '')
-- The state that ../queue-view.ts shows.
local function stateOf(id, job)
  if job.place == 'd' then return 'dead' end
  local token = tokenOf(id, job)
  local expiry = token and (call('ZSCORE', LEASED, id) or call('ZSCORE', LEASED, ' ' .. token))
  if expiry and tonumber(expiry) > now then return 'leased' end
  local due = tonumber(call('ZSCORE', DELAYED, id) or 0)
  return due <= now and 'ready' or due < HELD_UNTIL and 'delayed' or 'held'
end
local function isExpected(id, job)
  if not job then return false end
  if failedUntil and tonumber(call('ZSCORE', DEAD, id) or 0) > failedUntil then return false end
  return expectedStates == '' or string.find(expectedStates, stateOf(id, job), 1, true) ~= nil
end
