-- Checks that the first waiter's process still runs, if that waiter cannot enter the group and
-- blocks a share that could. This liveness check is called a question.
--
-- A frozen waiter is normally detected when it lets a hand-over expire, but a group may hold the
-- lock forever. So the first waiter is told to ask again, and a queue member (the mark) records
-- when. The waiter is skipped if it has not asked after a second, or after the TTL in its entry if
-- that is less.
--
-- The check raises the waiter's score by one, and the mark contains that score. The waiter's next
-- acquisition restores its ticket, so the mark no longer matches. A client needs to know nothing
-- about marks.
require 'lib/time'
require 'lib/watch'
require 'lib/suspect'

-- Returns the entry of the first waiter. It skips OTHERS, since the lock can be left free for other
-- libraries only after the group has ended.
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

-- If the first waiter has not answered its liveness check in time, removes it and the other waiters
-- of its connection. Returns whether the answer was overdue.
local function skip_if_silent(entry, me)
  local _, channel, grant_ttl = parse_entry(entry)
  local mark = question_mark(entry, score_of(entry))
  local left = time_to_answer(mark, time_allowed(grant_ttl))
  if not left or left > 0 then return false end
  remove_suspect(channel, me)
  -- Remove these last: this may empty the queue, after which a migrating slot refuses commands on
  -- it.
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
  -- Keep a check that is still pending. If more than `allowed` remains, the clock has stepped back,
  -- so start a new one.
  if pending and pending > 0 and pending <= allowed then return digits(pending), false end

  local raised = score + 1
  local placed = raised
  local neighbours = redis.call('ZCOUNT', KEYS[QUEUE], digits(score), digits(raised))
  if neighbours > 1 or raised >= TOMBSTONES then
    -- A check normally raises the waiter's score by one, but here that could put it behind the next
    -- waiter. So lower the score instead. The mark then does not match the score, so this check
    -- cannot remove the waiter.
    placed = math.max(0, score - 1)
    raised = placed + 1
  end
  local now = TOMBSTONES + wall_ms()
  redis.call('ZREMRANGEBYSCORE', KEYS[QUEUE], digits(TOMBSTONES), digits(now - TOMBSTONE_MS))
  redis.call('ZADD', KEYS[QUEUE], digits(placed), entry, digits(now), question_mark(entry, raised))
  notify_watch(token, channel, NO_SUSPECT, '1')
  return digits(allowed), true
end
