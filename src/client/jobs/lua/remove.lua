--- KEYS of the jobs and their parts; ARGV letters of the places that jobs are
--- removed from (w waiting, l leased, d dead), then a digit for each key: 1 for a
--- job, 0 for a part. Returns a digit for each job: 1 if it was removed.
--- include step clock state leaving following
local reply, found = {}, false
for i = 3, #ARGV do
  local key = KEYS[i + STEP_KEY - 2]
  if ARGV[i] == '1' then
    local id = idOf(key)
    local job = parse(call('HGET', STATE, id))
    local place = job and (tokenOf(id, job) and 'l' or job.place)
    found = place and string.find(ARGV[2], place, 1, true)
    reply[#reply + 1] = found and 1 or 0
    if found then
      leave(id, job)
      call('HDEL', STATE, id)
      tell('removed', id)
    end
  end
  if found then call('DEL', key) end
end
settle()
return done(table.concat(reply))
