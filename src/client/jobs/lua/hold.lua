--- Holds ready and delayed jobs. ARGV ids. Returns a digit for each: 1 if it is held now.
--- include step state leaving
local reply = {}
for at = 2, #ARGV do
  local id = ARGV[at]
  local job = parse(call('HGET', STATE, id))
  reply[at - 1] = job and job.place == 'w' and not tokenOf(id, job) and 1 or 0
  if reply[at - 1] == 1 then
    leave(id, job)
    call('ZADD', DELAYED, HELD_UNTIL, id)
  end
end
return done(table.concat(reply))
