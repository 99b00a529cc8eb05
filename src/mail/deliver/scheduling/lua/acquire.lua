--- Asks for permission to start one delivery. The request and the reply are SlotRequest and
--- SlotReply of slot-store.ts.
--- include destination pauses pace warm-up
--- role: drains
local name, slot = request.limits.name, request.slot
local destination, learned = loadDestination(request.limits), loadPace()
local pace = isPaced(learned) and learned or nil
-- The job group in which this message waits, and the record that holds the group's rate.
local group, ofGroup = groupOf(pace and PACE_NAME or name), pace or destination
local function reply(answer)
  saveDestination(name, destination)
  if pace then savePace(pace, destination) end
  if pace and (answer.is == 'backlog' or answer.is == 'full') then answer.group = group end
  return done(cjson.encode(answer))
end

local function replyPaused(answer)
  -- Mail that is not sent must not use up the rate of its job group.
  if ofGroup.rate > 0 then call('ZADD', RATES, ofGroup.nextStart, group) end
  return reply(answer)
end

-- Returns the pause's remaining time or its probe's age, and the state. Nil if a probe is due.
local function holdOf(pause)
  if isWaiting(pause) then return pause.endsAt - now, 'paused' end
  local probe = pause.probe
  local probeLease = probe and probe.slot ~= slot
    and call('ZSCORE', slotsOf(probe.destination), probe.slot)
  if probeLease and tonumber(probeLease) > now then return now - probe.startedAt, 'probing' end
end

-- The parking name of this path, followed by those of the other lists that the message may have
-- come from: the scope's other paused paths, and the narrower scopes whose probe is due.
local function parkingNames(scope, probed)
  local names = { parkingOf(scope) }
  for _, each in ipairs({ scope, unpack(probed) }) do
    for path, pause in pairs(records[each.field].paths) do
      if (each ~= scope or path ~= scope.path) and pause.round > 0 then
        names[#names + 1] = parkingOf({ field = each.field, path = path })
      end
    end
  end
  return names
end

local function replyOverBudget(ms)
  return replyPaused({ is = 'paused', ms = ms, parking = { budgetParking() },
    reason = '4.4.5 ' .. request.source.address .. ' BUDGET_REASON', isOverBudget = true })
end

local function isAddressPaused()
  for _, scope in ipairs(scopes) do
    local pause = scope.path == route.path and pauseOf(scope)
    if pause and pause.round > 0 then return true end
  end
end

if call('EXISTS', PAUSES) == 1 then loadPauses() end
local budget = loadBudget()
-- The budget divides the mail between a pool and its overflow, whether or not the pool can send.
if budget and request.source.claim and (request.source.isAbsent or isAddressPaused()) then
  local ms = claimBudget(budget)
  if ms > 0 then return replyOverBudget(ms) end
end

local probed, hasFailures = {}, false
for _, scope in ipairs(scopes) do
  local pause = pauseOf(scope)
  if pause then hasFailures = true end
  if pause and pause.round > 0 and request.overdueMs < 0 then
    local ms, is = holdOf(pause)
    if ms then
      if not pause.nodes[route.node] then
        pause.nodes[route.node] = true
        savePauses(scope.field)
      end
      return replyPaused({ is = is, ms = ms, reason = pause.reason,
        parking = parkingNames(scope, probed),
        pausedNodes = scope.path ~= '*' and byNode(holdOf) or nil })
    end
    probed[#probed + 1] = scope
  end
end

local recipients, budgetMs
if budget then
  recipients, budgetMs = budgetRoom(budget, request.source.recipients)
  local isLimiting = recipients < request.source.recipients and not request.source.yields
  budget.wasLimiting = budget.wasLimiting or isLimiting
  if recipients == 0 or request.unspent then saveBudget(budget) end
end
if recipients == 0 then return replyOverBudget(budgetMs) end

-- Mail that has passed its maximum age in a backlog gets no turn, or it would delay younger mail
-- beyond that age too. Mail that was on hold, or that no node has served, still gets its turn.
local hasBacklog = ofGroup.rate > 0 and now < ofGroup.nextStart + 60000
  and call('ZRANGEBYLEX', READY, '[' .. group .. ' ', '(' .. group .. '!', 'LIMIT', 0, 1)[1]
ofGroup.backlogSince = hasBacklog and (ofGroup.backlogSince or now) or nil
if hasBacklog and request.overdueMs >= 0 and now - ofGroup.backlogSince > request.overdueMs then
  ofGroup.nextStart = math.max(ofGroup.nextStart, now)
  local reason = '4.4.5 ' .. name .. ' has more mail than its rate allows'
  return replyPaused({ is = 'paused', ms = 1, reason = reason })
end

if request.lease then
  local job = leasedJob(request.lease)
  if not job then return reply({ is = 'backlog' }) end
  local isMember = job.group == group
  local otherJobs = tonumber(call('HGET', ACTIVE, group) or 0) - (isMember and 1 or 0)
  -- Under a rate limit, a job from another group must not overtake the mail that is waiting.
  local mustWait = otherJobs >= destination.window or (not isMember and ofGroup.rate > 0)
  -- In the paced group, the node that has handed the message over would lease it again.
  local hadTurn = request.lease.hadTurn or (pace and request.lease.isHandedOver)
  if mustWait and not hadTurn then return reply({ is = 'backlog' }) end
  if not isMember then
    ended[job.group] = 1
    regroup(job, group)
    save(request.lease.id, job)
    call('HINCRBY', ACTIVE, group, 1)
    settle()
  end
end

local function replyFull(names)
  call('SADD', WANTED, unpack(names))
  call('PEXPIRE', WANTED, WANTED_MS)
  return reply({ is = 'full' })
end
local others = countOthers(name, slot)
if others >= destination.window then return replyFull({ name }) end

-- The limits that all logins at a smarthost share. `members` lists those that may hold slots.
local shared = request.limits.shared
local total = shared and (readRecord(DESTINATIONS, shared.name) or { nextStart = 0, members = {} })
if shared then
  local members = { name }
  for _, member in ipairs(total.members) do
    local count = member ~= name and countOthers(member, slot) or 0
    if count > 0 then members[#members + 1], others = member, others + count end
  end
  if others >= shared.concurrency then return replyFull(members) end
  total.members, total.rate = members, shared.rate
end

local waitMs, paced, UNLIMITED = 0, {}, { rate = 0 }
for _, limit in ipairs({ destination, total or UNLIMITED, pace }) do
  if limit.rate > 0 then
    paced[#paced + 1] = limit
    -- The next start is further away only if the rate was raised or the clock was set back.
    limit.nextStart = math.min(limit.nextStart, now + RESERVE_MS + 60000 / limit.rate)
    waitMs = math.max(waitMs, limit.nextStart - now)
  end
end
local isBacklog = waitMs > RESERVE_MS
for _, limit in ipairs(isBacklog and {} or paced) do
  limit.nextStart = now + waitMs + 60000 / limit.rate
end
if shared then
  call('HSET', DESTINATIONS, shared.name, cjson.encode(total))
  call('ZADD', DESTINATION_EXPIRY, now + DESTINATION_TTL_MS, shared.name)
end
-- Leases must not run ahead of the starts.
if waitMs > 0 then
  call('ZADD', RATES, 'GT', math.max(now + waitMs, ofGroup.nextStart), group)
end
if isBacklog then return reply({ is = 'backlog' }) end

for _, scope in ipairs(probed) do
  local pause = pauseOf(scope)
  if pause then
    pause.probe = { destination = name, slot = slot, startedAt = now }
    savePauses(scope.field)
  end
end
if budget then
  spendBudget(budget, recipients)
  saveBudget(budget)
end
if call('ZADD', slotsOf(name), now + request.leaseMs, slot) == 1 then call('SREM', WANTED, name) end
local isSteady = destination.window == destination.concurrency and destination.rate == 0
  and not hasFailures and not learned and not budget
  and now - math.max(destination.shrunkAt, destination.throttledAt or 0) > PAUSE_MS_MAX
return reply({ is = 'granted', ms = math.ceil(waitMs), isSteady = isSteady,
  recipients = recipients })
