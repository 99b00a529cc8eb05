--- Counts the leases of a job that have expired in a row. The count is part of the job's reason, so
--- any other failure resets it. A suspect (suspects.lua) has the reason EXPIRED_AGAIN instead,
--- which 0.8.0 also isolates, and writes after any two expiries.
local function expiriesOf(job)
  -- A dead job that was retried still has its reason, but no tries.
  if job.tries == 0 or job.reason == EXPIRED_AGAIN then return job.tries end
  if job.reason == LEASE_EXPIRED then return 1 end
  return tonumber(match(job.reason, '^' .. EXPIRED_COUNT .. '(%d+)$') or 0)
end
-- Deployments kill healthy workers too, so two expiries count only if the job is about to die.
local function isSuspectAfter(expiries, job)
  return expiries >= 4 or expiries >= 2 and job.attempts - job.tries <= 2
end
