--- Removes jobs. Returns a digit per job: 1 if it was removed.
---
--- KEYS  each job, followed by its parts
--- ARGV  the places to remove from (letters: w waiting, l leased, d dead)
---       then a flag per key: 1 for a job, 0 for a part
--- include step clock state leaving following
--- role: drains
local places = ARGV[2]
local FIRST_FLAG = 3
local reply, found = {}, false
for i = 0, #ARGV - FIRST_FLAG do
  local key, jobFlag = KEYS[FIRST_KEY + i], ARGV[FIRST_FLAG + i]
  if jobFlag == '1' then
    local id = idOf(key)
    local job = parse(call('HGET', STATE, id))
    local place = job and (tokenOf(id, job) and 'l' or job.place)
    found = place and string.find(places, place, 1, true)
    reply[#reply + 1] = found and 1 or 0
    if found then
      leave(id, job)
      call('HDEL', STATE, id)
      tell('removed', id)
      if journal and place ~= 'd' then journal(id) end
    end
  end
  if found then call('DEL', key) end
end
settle()
return done(table.concat(reply))
