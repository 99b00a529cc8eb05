--- KEYS config; ARGV the configuration as JSON.
--- include own
own(KEYS[1], 'string')
local version, text = string.match(call('GET', KEYS[1]) or '', '^(%d+) (.*)$')
if text ~= ARGV[1] then call('SET', KEYS[1], (version or 0) + 1 .. ' ' .. ARGV[1]) end
return 1
