--- The daily budget of an address that warms up, at the provider of `request.budget`. The record is
--- StoredBudget of queue/warm-up-budgets.ts, which also has the constants.
local HOUR_MS = 3600000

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
  budget.wasLimiting, budget.hasShrunk = false, false
  -- The clock of the store may have been set back.
  budget.nextAt = math.min(budget.nextAt, now + DAY_MS)
end

local function loadBudget()
  if not request.budget then return nil end
  local day = math.floor(now / DAY_MS)
  local budget = readRecord(BUDGETS, request.budget)
    or { field = request.budget, limit = BUDGET_FIRST, day = -1, nextAt = 0, accepted = 0 }
  -- A clock that steps back over midnight must not renew the budget.
  if day > budget.day or day < budget.day - 1 then beginDay(budget, day) end
  return budget
end

local function saveBudget(budget)
  call('HSET', BUDGETS, request.budget, cjson.encode(budget))
  call('ZADD', DESTINATION_EXPIRY, now + BUDGET_TTL_MS, request.budget)
end

local function budgetParking() return sub(redis.sha1hex(request.budget), 1, 12) end

local function isWarm(budget) return budget.limit >= BUDGET_WARM and not budget.isFixed end

-- The ms until the budget has room for these recipients. Sending may run an hour ahead of an even
-- spread. A transaction that exceeds the whole budget would never fit, so it gets a day to itself.
local function budgetWaitMs(budget, recipients)
  if isWarm(budget) then return 0 end
  local fits = budget.used + recipients <= budget.limit or (budget.used == 0 and budget.limit > 0)
  if not fits then return (budget.day + 1) * DAY_MS - now end
  return math.max(0, math.ceil(budget.nextAt - now - HOUR_MS))
end

local function spendBudget(budget, recipients)
  budget.used = budget.used + recipients
  if isWarm(budget) then return end
  budget.nextAt = math.max(budget.nextAt, now) + recipients * DAY_MS / budget.limit
end

-- Counts a transaction. Refusals halve the budget at once, but only once a day.
local function judgeBudget(budget, verdict)
  budget[verdict] = budget[verdict] + 1
  if budget.refused < 3 or not hasTrouble(budget) then return end
  if budget.hasShrunk or budget.isFixed then return end
  budget.limit, budget.hasShrunk = math.max(BUDGET_MIN, math.floor(budget.limit / 2)), true
end
