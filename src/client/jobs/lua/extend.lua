--- Extends leases. Returns a digit per lease: 1, or 0 if it is lost.
---
--- ARGV  for each lease: job id, token, new duration in ms
--- include step clock
--- role: drains
local FIRST_LEASE, LEASE_ARGS = 2, 3
local ids, reply = {}, {}
for at = FIRST_LEASE, #ARGV, LEASE_ARGS do ids[#ids + 1] = ARGV[at] end
local at = FIRST_LEASE
for i, found in ipairs(call('ZMSCORE', TOKENS, unpack(ids))) do
  local token, leaseMs = ARGV[at + 1], ARGV[at + 2]
  at = at + LEASE_ARGS
  reply[i] = (found == token or found == '-' .. token) and 1 or 0
  if reply[i] == 1 then
    call('ZADD', TOKENS, '-' .. token, ids[i])
    call('ZADD', LEASED, now + leaseMs, ids[i])
  end
end
return done(table.concat(reply))
