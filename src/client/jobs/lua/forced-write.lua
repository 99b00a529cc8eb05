--- Runs one write command although the store is out of memory (see allow-oom.lua). GETEX counts as
--- the first write whatever the type of the key. KEYS the key; ARGV the command and its arguments.
--- role: drains
local key, command = KEYS[1], ARGV[1]
redis.pcall('GETEX', key)
return redis.call(command, key, unpack(ARGV, 2))
