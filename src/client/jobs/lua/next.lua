--- Acknowledges jobs and leases the next ones.
--- include step
--- role: drains
local isQuiet, isBusy = false, true
local function first(ARGV)
--- include ack
end
--- include then-lease
