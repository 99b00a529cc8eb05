--- Deletes all that the outboxes know of the login in ARGV.
--- include ../../../client/jobs/lua/allow-oom outbox
--- role: drains
local login = ARGV[1]
if redis.call('ZSCORE', due, login) then deleteOutbox(login) end
redis.call('HDEL', failures, login)
redis.call('HDEL', drops, login)
