--- ARGV id, token of its lease, progress after `~`. Returns 0 if the lease is lost. Who waits for
--- the result, now or later, learns of it.
--- include step clock following
local id, token = ARGV[2], call('ZSCORE', TOKENS, ARGV[2])
if not token or match(token, '%d+') ~= ARGV[3] then return done('0') end
local ms = match(call('HGET', keyOf('links'), id) or '', '^[1-9]%d*')
if ms then call('SET', keyOf('result:' .. id), ARGV[4], 'PX', ms) end
tell('progressed', id, ARGV[4], ms)
return done('1')
