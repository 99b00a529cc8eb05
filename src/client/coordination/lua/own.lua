--- Keys that another program has replaced are renamed. Scripts that include this file also run when
--- the store is out of memory.
--- include ../../jobs/lua/allow-oom
local call = redis.call
--- include ../../jobs/lua/clock
local function own(key, kind)
  local found = call('TYPE', key).ok
  if found ~= 'none' and found ~= kind then
    call('RENAME', key, key .. ':foreign:' .. math.floor(now / 1000))
  end
end
