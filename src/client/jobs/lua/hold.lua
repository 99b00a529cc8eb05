--- Holds ready and delayed jobs, and jobs whose lease has expired, as all do in a restored queue.
--- ARGV ids. Returns a digit for each: 1 if it is held now.
--- include step clock state leaving
--- role: drains
local function hasExpired(id, token)
  local expiry = call('ZSCORE', LEASED, id) or call('ZSCORE', LEASED, ' ' .. token)
  return expiry and tonumber(expiry) <= now
end
local reply = {}
for at = 2, #ARGV do
  local id = ARGV[at]
  local job = parse(call('HGET', STATE, id))
  local token = job and tokenOf(id, job)
  reply[at - 1] = job and job.place ~= 'd' and (not token or hasExpired(id, token)) and 1 or 0
  if reply[at - 1] == 1 then
    if journal and tonumber(call('ZSCORE', DELAYED, id) or 0) < HELD_UNTIL then journal(id) end
    leave(id, job)
    call('ZADD', DELAYED, HELD_UNTIL, id)
    if call('HEXISTS', keyOf('links'), ' ' .. id) == 1 then
      call('HSET', keyOf('links'), 'due ' .. id, HELD_UNTIL)
    end
    if token then
      job.place, job.token = 'w', 0
      save(id, job)
    end
  end
end
if next(shortened) then settle() end
return done(table.concat(reply))
