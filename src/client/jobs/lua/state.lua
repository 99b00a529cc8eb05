--- A job's record in `state` is one line:
--- `<place><token> <group> <position> <tries> <attempts> <size> <parts> <reason>`. Its data is on
--- the next line, unless the data has its own key. A stack trace may follow the reason, with a tab
--- before each of its lines. Versions before 0.5.0 read it as part of the reason.
---
--- Places are w (waiting: ready or delayed) and d (dead). A job that is in `tokens` is leased; its
--- record is left unchanged to save writes. Older versions wrote l. The token belongs to the
--- last expired lease, so that a late ack succeeds if no other worker has leased the job since.
--- It is 0 after a nack or release. A position is 9 minus the priority, followed by a sequence
--- number of 14 digits. It is also the rank of the job's group. lanes.lua describes the positions
--- of jobs in lanes.
local function parse(text)
  local place, token, group, position, tries, attempts, sizes, reason, data =
    match(text or '', '^([wld])(%d+) (%S*) (%d+) (%d+) (%d+) (%d+ %d+) ([^\n]*)(.*)$')
  if not place or #position ~= 15 then return nil end
  return { place = place, token = token, group = group, position = position,
    tries = tonumber(tries), attempts = tonumber(attempts),
    sizes = sizes, reason = reason, data = data }
end
-- That of the present lease.
local function tokenOf(id, job)
  local token = call('ZSCORE', TOKENS, id)
  return token and match(token, '%d+') or job and job.place == 'l' and job.token
end
local function textOf(job)
  return table.concat({ job.place .. job.token, job.group, job.position, job.tries, job.attempts,
    job.sizes, job.reason }, ' ') .. job.data
end
local function save(id, job) call('HSET', STATE, id, textOf(job)) end
local million, start = -1, ''
local function positionOf(digit, seq)
  -- A new job in a lane brings its whole position.
  if #digit > 1 then return digit end
  local low = seq % 1e6
  if seq - low ~= million then
    million = seq - low
    start = format('%08.0f', million / 1e6)
  end
  return digit .. start .. format('%06d', low)
end
local function isLane(position) return sub(position, 2, 2) == '9' end
local function behind(job, seq)
  if isLane(job.position) then return sub(job.position, 1, 14) .. '1' end
  return positionOf(sub(job.position, 1, 1), seq or call('INCR', SEQ))
end
local function rankOf(position, seq)
  if isLane(position) then position = positionOf(sub(position, 1, 1), seq or call('INCR', SEQ)) end
  return tonumber(position) or 0
end
