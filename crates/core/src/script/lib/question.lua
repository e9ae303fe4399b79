-- Finding out whether the first waiter runs, while it does not fit and a share behind it does.
--
-- A group may hold the lock forever, so no hand-over would expose a stopped waiter. It is
-- told to ask again instead, and a mark in the queue records when. It is skipped if it has not done
-- so after a second, or after the TTL in its entry if that is less.
--
-- The mark names the waiter's score, which is raised by one. Any acquisition restores the ticket, so
-- a client of an earlier release answers too, though it knows no marks.
require 'lib/time'
require 'lib/watch'
require 'lib/suspect'

-- The entry of the first waiter. The turn of other libraries waits for the end of the group.
local function first_entry()
  -- pcall: a foreign value there must not prevent a renewal or a release.
  local first = redis.pcall('ZRANGEBYSCORE', KEYS[QUEUE], '-inf', LAST_TICKET, 'LIMIT', '0', '2')
  return first[first[1] == OTHERS and 2 or 1]
end

local function score_of(member)
  return tonumber(redis.call('ZSCORE', KEYS[QUEUE], member))
end

-- How long (ms) the waiter of an entry with this TTL has to answer.
local function time_allowed(grant_ttl)
  return math.min(tonumber(grant_ttl), PROVISIONAL_TTL)
end

-- The time until the answer to the question with this mark is due, or nil without the mark.
local function time_to_answer(mark, allowed)
  local asked = score_of(mark)
  return asked and asked - TOMBSTONES + allowed - wall_ms()
end

-- Removes the first waiter if its answer is overdue, and all other waiters of its connection.
-- Returns whether it was overdue.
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

-- Tells the first waiter to ask again, at most once in the time that it has to answer. Returns the
-- time until the next step, and whether this is a new question.
local function question(entry)
  local token, channel, grant_ttl = parse_entry(entry)
  local score = score_of(entry)
  local allowed = time_allowed(grant_ttl)
  local pending = time_to_answer(question_mark(entry, score), allowed)
    or time_to_answer(question_mark(entry, score + 1), allowed)
  -- More remains only if the clock has stepped back.
  if pending and pending > 0 and pending <= allowed then return digits(pending), false end

  local raised = score + 1
  local placed = raised
  local neighbours = redis.call('ZCOUNT', KEYS[QUEUE], digits(score), digits(raised))
  if neighbours > 1 or raised >= TOMBSTONES then
    -- With a tie, the next waiter might come first. This round gives the waiter a lower ticket, and
    -- counts as answered.
    placed = math.max(0, score - 1)
    raised = placed + 1
  end
  local now = TOMBSTONES + wall_ms()
  redis.call('ZREMRANGEBYSCORE', KEYS[QUEUE], digits(TOMBSTONES), digits(now - TOMBSTONE_MS))
  redis.call('ZADD', KEYS[QUEUE], digits(placed), entry, digits(now), question_mark(entry, raised))
  notify_watch(token, channel, NO_SUSPECT, '1')
  return digits(allowed), true
end
