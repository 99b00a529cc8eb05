--- Renews the leases of a node, and makes it the leader if there is none and enough nodes are
--- active. KEYS nodes, leader, config, wanted, clock; ARGV id, start, state, facts, ms of the
--- leases, ms for which failed nodes are remembered, fewest active nodes for a leader, known
--- version of the configuration, 1 if the node has just started, and the term and start of the last
--- leader that it has seen. Returns the configuration if there is a newer one, the state that is
--- wanted, and a listing (view.ts); or nothing if another process has the id.
---
--- If the clock of the store has gone back, as after a failover, the leases go with it.
--- include own leader
own(CONFIG, 'string')
own(WANTED, 'hash')
own(CLOCK, 'string')
local id, start, state, lease = ARGV[1], ARGV[2], ARGV[3], tonumber(ARGV[5])
local function read(record) return string.match(record or '', '^(%d+) (%S+) (%S+) ') end

local back = (tonumber(call('GET', CLOCK)) or now) - now
if back > 0 then
  local all = call('HGETALL', NODES)
  for at = 1, #all, 2 do
    local till, rest = string.match(all[at + 1], '^(%d+)( .*)$')
    if till then call('HSET', NODES, all[at], math.max(0, till - back) .. rest) end
  end
  ends = math.max(0, ends - back)
  if holder then call('SET', LEADER, table.concat({ term, ends, holder, name }, ' ')) end
end
call('SET', CLOCK, now)

local last, _, other = read(call('HGET', NODES, id))
if last and other ~= start and tonumber(last) > now and ARGV[9] ~= '1' then return {} end
call('HSET', NODES, id, table.concat({ now + lease, state, start, ARGV[4] }, ' '))

local records, active = call('HGETALL', NODES), 0
for at = 1, #records, 2 do
  local lasts, what = read(records[at + 1])
  if not lasts or lasts + ARGV[6] < now and what ~= 'maintenance' then
    call('HDEL', NODES, records[at])
  elseif tonumber(lasts) > now and what == 'active' then
    active = active + 1
  end
end

-- Of an earlier start of this node.
if name == id and holder ~= start then ends = 0 end
local leads = holder == start and ends > now
-- The store has lost data, and others may still work in the terms that it has forgotten.
local seen = tonumber(ARGV[10] or 0)
if seen > term or (seen == term and ends > now and holder ~= ARGV[11]) then
  term = seen
  if ends > now then
    term = seen + 1
    call('SET', LEADER, table.concat({ term, ends, holder, name }, ' '))
  end
end
if state == 'active' and active >= tonumber(ARGV[7]) and (leads or ends <= now) then
  if not leads then term = term + 1 end
  call('SET', LEADER, table.concat({ term, now + lease, start, id }, ' '))
elseif leads then
  call('SET', LEADER, term .. ' 0 - ')
end
local config = call('GET', CONFIG) or ''
if string.match(config, '^%d+') == ARGV[8] then config = '' end
local listing = { now, call('GET', LEADER) or '', call('HGETALL', NODES) }
return { config, call('HGET', WANTED, id) or 'active', listing }
