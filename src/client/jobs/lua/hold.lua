--- Holds ready and delayed jobs. ARGV ids. Returns a digit for each: 1 if it is held now.
--- include step state leaving
local reply = {}
for at = 2, #ARGV do
  local job = parse(call('HGET', STATE, ARGV[at]))
  reply[at - 1] = job and job.place == 'w' and not tokenOf(ARGV[at], job) and 1 or 0
  if reply[at - 1] == 1 then
    leave(ARGV[at], job)
    call('ZADD', DELAYED, HELD_UNTIL, ARGV[at])
  end
end
return done(table.concat(reply))
