--- Makes a script idempotent, as ../../jobs/lua/step.lua does for queues. A repeated step returns
--- its recorded reply, and a step that arrives after its successor does nothing.
local stepKey, stepNumber = KEYS[1], ARGV[1]
local lastNumber, lastReply = (redis.call('GET', stepKey) or ''):match('^(%d+) (.*)$')
if lastNumber and tonumber(lastNumber) >= tonumber(stepNumber) then return lastReply end
local function done(reply)
  -- A full store refuses this write only if the step has changed nothing.
  redis.pcall('SET', stepKey, stepNumber .. ' ' .. reply, 'PX', 86400000)
  return reply
end
local clock = redis.call('TIME')
local now = tonumber(clock[1]) * 1000 + math.floor(tonumber(clock[2]) / 1000)
