--- ARGV id, token and new duration in ms of each lease. Returns a digit for each, as ack does.
--- include step clock
local ids, reply = {}, {}
for at = 2, #ARGV, 3 do ids[#ids + 1] = ARGV[at] end
for i, found in ipairs(call('ZMSCORE', TOKENS, unpack(ids))) do
  local token = ARGV[i * 3]
  reply[i] = (found == token or found == '-' .. token) and 1 or 0
  if reply[i] == 1 then
    call('ZADD', TOKENS, '-' .. token, ids[i])
    call('ZADD', LEASED, now + ARGV[i * 3 + 1], ids[i])
  end
end
return done(table.concat(reply))
