--- Notifies event subscribers, callers awaiting a result, and parent jobs. Call tell() after each
--- job event. `text` is the result, progress or failure reason.
---
--- A job without an entry in `links` (links.lua) costs nothing without subscribers. A result is
--- `+<JSON>`, a missing result is `!<reason>`, and progress is `~<JSON>`.
local listened, isTold, loadedFlows
local function recordEvent(kind, id, text, isAwaited)
  if listened == nil then listened = call('HGET', SETTINGS, 'listened') end
  if listened and tonumber(listened) <= now then
    call('HDEL', SETTINGS, 'listened')
    listened = false
  end
  if not isAwaited and not listened then return end
  local isLarge = text and #text > EVENT_BYTES_MAX
  call('XADD', keyOf('events'), 'MAXLEN', '~', EVENTS_MAX, '*',
    'event', kind, 'id', id, isLarge and 'large' or 'text', not isLarge and text or '')
  if not isTold then call('PEXPIRE', keyOf('events'), EVENTS_MS) end
  isTold = true
end
-- Creates the functions of flows.lua on first use.
local function loadFlows()
  if loadedFlows then return loadedFlows end
  --- include links flows
  loadedFlows = flows
  return flows
end
local function tell(kind, id, text, isAwaited)
  local isEnd = kind == 'completed' or kind == 'died' or kind == 'removed'
  if isEnd and call('HEXISTS', keyOf('links'), id) == 1 then
    loadFlows().finish(kind, id, text)
  else
    recordEvent(kind, id, text, isAwaited)
  end
end
