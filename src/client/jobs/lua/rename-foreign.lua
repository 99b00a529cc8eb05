--- Renames a key unless it has the expected type, so a repeat leaves a recreated key alone.
--- KEYS the key and its new name; ARGV the type.
--- role: drains
local key, newName, expectedType = KEYS[1], KEYS[2], ARGV[1]
-- Lets the script run in a full store (forced-write.lua).
redis.pcall('GETEX', key)
local foundType = redis.call('TYPE', key).ok
if foundType ~= 'none' and foundType ~= expectedType then redis.call('RENAME', key, newName) end
