--- Publishes a job's progress, `~<JSON>`, and stores it for callers that await the result later.
--- Returns 0 if the lease is lost.
--- include step clock state following
--- role: drains
local id, leaseToken, progress = ARGV[2], ARGV[3], ARGV[4]
local token = call('ZSCORE', TOKENS, id)
if not token or match(token, '%d+') ~= leaseToken then return done('0') end
local ms = match(call('HGET', keyOf('links'), id) or '', '^[1-9]%d*')
if ms then call('SET', keyOf('result:' .. id), progress, 'PX', ms) end
tell('progressed', id, progress, ms)
return done('1')
