--- Names the keys and reads the leader record.
local NODES, LEADER, CONFIG, WANTED, CLOCK = unpack(KEYS)
own(NODES, 'hash')
own(LEADER, 'string')
local leading = call('GET', LEADER) or ''
local term, ends, holder, name = string.match(leading, '^(%d+) (%d+) (%S+) (.*)$')
term, ends = tonumber(term or 0), tonumber(ends or 0)
