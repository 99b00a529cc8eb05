--- Stores a part of a kept body, unless the copy has been deleted meanwhile.
--- include kept
--- role: drains
local bytes = ARGV[3]
if call('HEXISTS', BODIES, request.message) == 1 then
  call('SET', partKey(request.message, request.part), bytes, 'PX', request.retentionMs)
end
return done('1')
