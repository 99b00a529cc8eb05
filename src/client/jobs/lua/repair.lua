--- Rebuilds the index entries of jobs from `state` and `tokens`. ARGV: job ids.
--- include step clock state ready
--- role: drains
if call('EXISTS', TOKENS) == 0 then call('DEL', ACTIVE) end
for at = 2, #ARGV do
  local id = ARGV[at]
  local job = parse(call('HGET', STATE, id))
  local token = call('ZSCORE', TOKENS, id)
  if job and job.place == 'd' then
    call('ZADD', DEAD, 'NX', now, id)
  elseif job and token then
    call('ZADD', LEASED, 'NX', now, tonumber(token) < 0 and id or ' ' .. token)
  elseif job and call('HEXISTS', keyOf('links'), ' ' .. id) == 1 then
    call('ZADD', DELAYED, HELD_UNTIL, id)
  elseif job and not call('ZSCORE', DELAYED, id) then
    toReady(id, job.group, job.position)
  end
end
announce()
return done('')
