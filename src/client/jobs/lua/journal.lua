--- Precedes a queue script and defines journal(id), which appends the entries of a changed job to
--- the stream `history`. An entry that the store refuses is counted, and the step continues.
---
--- ARGV  the script's own arguments, pairs of job id and entry, the number of pairs
local journal
do
  local last, entriesOf = #ARGV, {}
  local pairCount = ARGV[last]
  local first = last - 2 * pairCount
  for at = first, last - 1, 2 do
    local id, entry = ARGV[at], ARGV[at + 1]
    local entries = entriesOf[id] or {}
    entries[#entries + 1] = entry
    entriesOf[id] = entries
  end
  for at = last, first, -1 do ARGV[at] = nil end
  local seqKey = KEYS[1]
  local prefix = string.sub(seqKey, 1, -#'seq' - 1)
  journal = function(id)
    for _, entry in ipairs(entriesOf[id] or {}) do
      if type(redis.pcall('XADD', prefix .. 'history', '*', 'event', entry)) ~= 'string' then
        redis.call('HINCRBY', prefix .. 'counts', 'unrecorded', 1)
      end
    end
    entriesOf[id] = nil
  end
end
