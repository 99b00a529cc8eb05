--- The end of a step that does something by first(), and then leases jobs. KEYS those of first();
--- ARGV how many belong to first(), those of first(), those of lease. Returns both replies, a line
--- each, as lease does. `isQuiet`: no worker has to look at the queue if no job is left. `isBusy`: the
--- worker has had a job until now.
local function lease(ARGV)
--- include lease
end
-- The step as a whole is recorded.
local size, given, asked = ARGV[2] + 2, { '' }, { '' }
for i = 3, size do given[i - 1] = ARGV[i] end
for i = size + 1, #ARGV do asked[i - size + 1] = ARGV[i] end
if isBusy then asked[4] = 'busy' end
local replied, leased = first(given), lease(asked)
-- After -1 there are no jobs, also none that are delayed or may come back.
if leased == '-1' or isQuiet and call('EXISTS', TURNS) == 0 then call('DEL', WAKE) end
if type(leased) ~= 'table' then return done(replied .. '\n' .. leased) end
leased[1] = done(replied .. '\n' .. leased[1])
return leased
