--- Stores the configuration under a new version if it has changed.
--- include own
--- role: drains
local CONFIG, json = KEYS[1], ARGV[1]
own(CONFIG, 'string')
local version, text = string.match(call('GET', CONFIG) or '', '^(%d+) (.*)$')
if text ~= json then call('SET', CONFIG, (version or 0) + 1 .. ' ' .. json) end
return 1
