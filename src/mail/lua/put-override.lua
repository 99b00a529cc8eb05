--- Stores an override of a limit, or deletes it if the value is empty. The field `version` lists
--- the last CHANGES_KEPT changes, newest first, each as a line '<sequence> <nonce> <field>'.
---
--- In the mode `add`, returns 0 instead of replacing another value. A repeated call succeeds.
--- role: adds
local overrides = KEYS[1]
local field, value, nonce, mode = ARGV[1], ARGV[2], ARGV[3], ARGV[4]
if mode == 'add' and (redis.call('HGET', overrides, field) or value) ~= value then return 0 end
if value == '' then
  redis.call('HDEL', overrides, field)
else
  redis.call('HSET', overrides, field, value)
end
local version = redis.call('HGET', overrides, 'version') or ''
local sequence = (tonumber(string.match(version, '^(%d+) ') or 0)) + 1
local changes = { sequence .. ' ' .. nonce .. ' ' .. field }
for change in string.gmatch(version, '[^\n]+') do
  if #changes == CHANGES_KEPT then break end
  changes[#changes + 1] = change
end
redis.call('HSET', overrides, 'version', table.concat(changes, '\n'))
return 1
