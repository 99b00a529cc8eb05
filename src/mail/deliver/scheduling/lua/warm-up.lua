--- The daily budget of an address that warms up, at the provider of `request.budget`. The record is
--- StoredBudget of queue/warm-up-budgets.ts, which also has the constants.
local HOUR_MS, SHARES_MAX = 3600000, 50
-- A transaction may overdraw by this much, so that a large budget does not split it.
local OVERDRAFT_MS = HOUR_MS / 4

local function hasTrouble(budget) return budget.refused * 20 > budget.accepted + budget.refused end

-- A sender of one daily mailing never uses half of a budget that is spread over the day, so it also
-- counts as used if it has turned mail away.
local function wasUsed(budget) return budget.wasLimiting or budget.used * 2 >= budget.limit end

local function beginDay(budget, day)
  local wasGood = budget.accepted > 0 and not hasTrouble(budget) and not budget.hasShrunk
  if wasGood and wasUsed(budget) and not budget.isFixed then
    budget.limit = math.min(math.floor(budget.limit * BUDGET_GROWTH + 0.5), BUDGET_WARM)
  end
  budget.day, budget.used, budget.accepted, budget.refused = day, 0, 0, 0
  budget.wasLimiting, budget.hasShrunk, budget.shares = false, false, {}
  -- The clock of the store may have been set back.
  budget.nextAt = math.min(budget.nextAt, now + DAY_MS)
end

local function isWarm(budget) return budget.limit >= BUDGET_WARM and not budget.isFixed end

-- `shares` has the senders that are ahead of their equal share, and when each is even again.
-- Returns the key of this delivery's sender, and the number of senders that share the budget.
local function shareOf(budget)
  local origin, others = request.route.origin, 0
  for sender, evenAt in pairs(budget.shares) do
    if evenAt <= now then budget.shares[sender] = nil else others = others + 1 end
  end
  local key = (budget.shares[origin] or others < SHARES_MAX) and origin or ''
  return key, budget.shares[key] and others or others + 1
end

-- A negative number of recipients is a refund.
local function spendBudget(budget, recipients)
  budget.used = math.max(0, budget.used + recipients)
  if isWarm(budget) then return end
  local ms, key, senders = recipients * DAY_MS / math.max(1, budget.limit), shareOf(budget)
  budget.nextAt = math.max(budget.nextAt, now) + ms
  budget.shares[key] = (budget.shares[key] or now) + ms * senders
end

local function loadBudget()
  if not request.budget then return nil end
  local day = math.floor(now / DAY_MS)
  -- 0.12.0 stored the budget of a provider under the name of its rule.
  local budget = readRecord(BUDGETS, request.budget)
    or request.ruleBudget and readRecord(BUDGETS, request.ruleBudget)
    or { limit = BUDGET_FIRST, day = -1, nextAt = 0, accepted = 0 }
  budget.field, budget.shares = request.budget, budget.shares or {}
  -- A clock that steps back over midnight must not renew the budget.
  if day > budget.day or day < budget.day - 1 then beginDay(budget, day) end
  if (request.unspent or 0) > 0 then spendBudget(budget, -request.unspent) end
  return budget
end

local function saveBudget(budget)
  call('HSET', BUDGETS, request.budget, cjson.encode(budget))
  call('ZADD', DESTINATION_EXPIRY, now + BUDGET_TTL_MS, request.budget)
end

-- Each sender has its own list, so that its mail is released at its own time. Mail that yields
-- delays no other mail, so its lists lack the prefix by which the forecast finds a budget's mail.
local function budgetParking()
  if request.source.yields then
    return sub(redis.sha1hex(request.route.origin .. request.budget), 1, 20)
  end
  return sub(redis.sha1hex(request.budget), 1, 12) .. sub(redis.sha1hex(request.route.origin), 1, 8)
end

-- Returns how many of the recipients may leave now, and if none may, the ms to wait. A sender may
-- be an hour ahead of its share, and all senders two hours ahead of an even spread. A third hour,
-- and the last hour's worth of the budget, are kept for the senders that are not ahead.
local function budgetRoom(budget, recipients)
  if isWarm(budget) then return recipients end
  local left = budget.limit - budget.used
  if left <= 0 then return 0, (budget.day + 1) * DAY_MS - now end
  local gapMs, key, senders = DAY_MS / budget.limit, shareOf(budget)
  local aheadMs, allAheadMs = (budget.shares[key] or now) - now, math.max(0, budget.nextAt - now)
  local slackMs = math.min(HOUR_MS - aheadMs, (aheadMs > 0 and 2 or 3) * HOUR_MS - allAheadMs,
    math.max(left * gapMs - HOUR_MS, -aheadMs))
  -- Mail that yields cannot run ahead, so it gets only what other mail has left unused.
  if request.source.yields then slackMs = math.min(slackMs, -aheadMs, -allAheadMs) end
  if slackMs < 0 then return 0, math.ceil(-slackMs) end
  local room = math.floor((slackMs + OVERDRAFT_MS) / gapMs / senders)
  return math.min(recipients, left, math.max(1, room))
end

-- An address that cannot send spends nothing, so `claims` counts what it would have sent. A message
-- is counted once in its pool. Returns 0 if it is within the budget, and otherwise the ms to wait.
local function claimBudget(budget)
  local key = keyOf('claim:' .. redis.sha1hex(request.source.claim .. request.route.mailbox))
  if isWarm(budget) or call('EXISTS', key) == 1 then return 0 end
  if not budget.claims or budget.claims.day ~= budget.day then
    budget.claims = { day = budget.day, used = 0, nextAt = 0, shares = {} }
  end
  local claims, wanted = budget.claims, request.source.recipients
  claims.limit, claims.isFixed = budget.limit, budget.isFixed
  for _, each in ipairs({ budget, claims }) do
    local room, ms = budgetRoom(each, wanted)
    if room < wanted then return ms or PAUSE_MS_MAX end
  end
  spendBudget(claims, wanted)
  saveBudget(budget)
  call('SET', key, 1, 'PX', format('%.0f', math.max(0, -request.overdueMs) + HOUR_MS))
  return 0
end

-- Counts a transaction. Refusals halve the budget at once, but only once a day.
local function judgeBudget(budget, verdict)
  budget[verdict] = budget[verdict] + 1
  if budget.refused < 3 or not hasTrouble(budget) then return end
  if budget.hasShrunk or budget.isFixed then return end
  budget.limit, budget.hasShrunk = math.max(BUDGET_MIN, math.floor(budget.limit / 2)), true
end
