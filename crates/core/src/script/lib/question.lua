-- A liveness check of the first waiter, for when it cannot enter the group but a share behind it
-- could. The check is called a question.
--
-- A group may hold the lock forever, so no hand-over would expose a stopped waiter. The first
-- waiter is told to ask again instead, and a mark in the queue records when. The waiter is skipped
-- if it has not asked after a second, or after the TTL in its entry if that is less.
--
-- The check raises the waiter's score by one, and the mark names that score. Any acquisition
-- restores the waiter's ticket, and so counts as an answer, even from a client of an earlier
-- release that knows no marks.
require 'lib/time'
require 'lib/watch'
require 'lib/suspect'

-- Returns the entry of the first waiter. It skips OTHERS, since the turn of other libraries comes
-- only after the group has ended.
local function first_entry()
  -- pcall: a value of another type at the queue's key must not prevent a renewal or a release.
  local first = redis.pcall('ZRANGEBYSCORE', KEYS[QUEUE], '-inf', LAST_TICKET, 'LIMIT', '0', '2')
  return first[first[1] == OTHERS and 2 or 1]
end

local function score_of(member)
  return tonumber(redis.call('ZSCORE', KEYS[QUEUE], member))
end

-- How long (ms) a waiter whose entry has this TTL has to answer a liveness check.
local function time_allowed(grant_ttl)
  return math.min(tonumber(grant_ttl), PROVISIONAL_TTL)
end

-- Returns the time (ms) until the waiter must have answered the liveness check that `mark` records,
-- or nil without that mark.
local function time_to_answer(mark, allowed)
  local asked = score_of(mark)
  return asked and asked - TOMBSTONES + allowed - wall_ms()
end

-- Removes the first waiter if it has not answered its liveness check in time, and all other waiters
-- of its connection. Returns whether the answer was overdue.
local function skip_if_silent(entry, me)
  local _, channel, grant_ttl = parse_entry(entry)
  local mark = question_mark(entry, score_of(entry))
  local left = time_to_answer(mark, time_allowed(grant_ttl))
  if not left or left > 0 then return false end
  remove_suspect(channel, me)
  -- This comes last, since it may empty the queue.
  redis.call('ZREM', KEYS[QUEUE], entry, mark)
  return true
end

-- Starts a liveness check: tells the first waiter to repeat its request, unless an earlier check is
-- still pending. Returns the time (ms) until the answer is due, and whether the check is new.
local function question(entry)
  local token, channel, grant_ttl = parse_entry(entry)
  local score = score_of(entry)
  local allowed = time_allowed(grant_ttl)
  local pending = time_to_answer(question_mark(entry, score), allowed)
    or time_to_answer(question_mark(entry, score + 1), allowed)
  -- More than `allowed` remains only if the clock has stepped back.
  if pending and pending > 0 and pending <= allowed then return digits(pending), false end

  local raised = score + 1
  local placed = raised
  local neighbours = redis.call('ZCOUNT', KEYS[QUEUE], digits(score), digits(raised))
  if neighbours > 1 or raised >= TOMBSTONES then
    -- With a higher score, the waiter might tie with the next one and fall behind it. So lower its
    -- score instead; this check then counts as answered.
    placed = math.max(0, score - 1)
    raised = placed + 1
  end
  local now = TOMBSTONES + wall_ms()
  redis.call('ZREMRANGEBYSCORE', KEYS[QUEUE], digits(TOMBSTONES), digits(now - TOMBSTONE_MS))
  redis.call('ZADD', KEYS[QUEUE], digits(placed), entry, digits(now), question_mark(entry, raised))
  notify_watch(token, channel, NO_SUSPECT, '1')
  return digits(allowed), true
end
