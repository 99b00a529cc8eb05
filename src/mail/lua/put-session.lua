--- Stores an SMTP session. Pairs of field and value follow the TTL.
--- role: adds
local session, ttlMs = KEYS[1], ARGV[1]
local FIRST_FIELD = 2
redis.call('HSET', session, unpack(ARGV, FIRST_FIELD))
redis.call('PEXPIRE', session, ttlMs)
return 1
