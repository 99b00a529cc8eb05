--- Adds jobs and leases some for a worker that waits in the same process.
--- include step
--- role: adds
local isQuiet, isBusy = call('EXISTS', WAKE, LEASED, DELAYED, HELD) == 0, false
local function first(ARGV)
--- include enqueue
end
--- include then-lease
