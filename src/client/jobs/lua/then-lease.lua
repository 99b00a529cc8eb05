--- Runs first(), which the including script defines, and then leases jobs. Returns the reply of
--- first() as one line in front of the reply of lease.lua.
---
--- KEYS  the keys of first()
--- ARGV  the number of arguments of first(), those arguments, then the arguments of lease.lua
---
--- `isQuiet`: no worker needs a wake-up if no job is left. `isBusy`: `wasBusy` of lease.lua.
local function lease(ARGV)
--- include lease
end
-- Only the outer step is recorded, so both parts get '' as their step number.
local firstArgCount = ARGV[2]
local firstEnd, firstArgs, leaseArgs = firstArgCount + 2, { '' }, { '' }
for i = 3, firstEnd do firstArgs[i - 1] = ARGV[i] end
for i = firstEnd + 1, #ARGV do leaseArgs[i - firstEnd + 1] = ARGV[i] end
local WAS_BUSY = 5
if isBusy then leaseArgs[WAS_BUSY] = 'busy' end
local replied, leased = first(firstArgs), lease(leaseArgs)
-- After -1 there are no jobs, also none that are delayed or may come back.
if leased == '-1' or isQuiet and call('EXISTS', TURNS) == 0 then call('DEL', WAKE) end
if type(leased) ~= 'table' then return done(replied .. '\n' .. leased) end
leased[1] = done(replied .. '\n' .. leased[1])
return leased
