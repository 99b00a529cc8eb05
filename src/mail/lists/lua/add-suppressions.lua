--- Adds suppressions, after deleting some expired ones. ARGV: the limit of all entries, the limit
--- of expiring entries, 1 if the members are all permanent, distinct and sorted, 1 to make entries
--- beyond the second limit permanent, then the members (suppression-store.ts). An entry is replaced
--- only by one that lasts longer. Returns the number added, 1 if a limit has stopped it, and the
--- number made permanent.
--- include suppressions
--- role: adds
local max, expiringMax = tonumber(ARGV[1]), tonumber(ARGV[2])
local isBulk, overflowIsPermanent, first = ARGV[3] == '1', ARGV[4] == '1', 5
deleteExpired()
local room, added, madePermanent = max - redis.call('ZCARD', entries), 0, 0
-- Reading this many entries costs about as much as a lookup for each member.
local listedMax = 4 * #ARGV
if isBulk and room > #ARGV - first then
  local from, to = '[' .. parse(ARGV[first]) .. '\t', '(' .. parse(ARGV[#ARGV]) .. '\n'
  local listed = redis.call('ZRANGEBYLEX', entries, from, to, 'LIMIT', 0, listedMax)
  if #listed < listedMax then
    local byIdentity, scored = {}, {}
    for _, member in ipairs(listed) do byIdentity[identityOf(member)] = member end
    for at = first, #ARGV do
      local member = ARGV[at]
      local old = listed[1] and byIdentity[identityOf(member)]
      if not old then
        scored[#scored + 1] = '0'
        scored[#scored + 1] = member
      elseif put(member, old) then
        added = added + 1
      end
    end
    if scored[1] then added = added + redis.call('ZADD', entries, unpack(scored)) end
    return { added, 0, 0 }
  end
end
for at = first, #ARGV do
  local member = ARGV[at]
  local name, expiry = parse(member)
  local old = memberOf(identityOf(member))
  if not old then
    local overflows = expiry ~= '' and redis.call('ZCARD', expiries) >= expiringMax
    if room <= 0 or (overflows and not overflowIsPermanent) then
      return { added, 1, madePermanent }
    end
    if overflows then
      member = name .. '\t' .. string.sub(member, #name + #expiry + 2)
      madePermanent = madePermanent + 1
    end
    room = room - 1
  end
  if put(member, old) then added = added + 1 end
end
return { added, 0, madePermanent }
