-- Turns of other libraries. Their clients poll, so they never get a lock that passes from waiter to
-- waiter. The member OTHERS keeps a position in the queue for them. When it is first, the lock
-- stays free for a moment.
--
-- `others` is the caller's setting: 'yes' if they use this lock, 'no' if they do not, and nil if
-- that is unknown. The functions use pcall because a migrating slot refuses commands on a queue
-- that has been emptied, which needs no turn anyway.
require 'lib/time'
require 'lib/watch'

local TURN_MS = 300 -- longer than most of them pause between two polls
local MIN_REST_US = 100000 -- between two turns
local MAX_REST_US = 2000000
local UNSEEN_REST_US = 20000000 -- if none of them is known to exist

local function as_ticket(time_us)
  return digits(math.min(time_us, TOMBSTONES - 1))
end

-- Plans a turn of other libraries after a hand-over, unless one is planned. The plan is dropped
-- when the queue empties, so only a lock that stays busy until the turn is left free.
local function plan_first_turn(others, now_us)
  if others == 'no' then return end
  local rest_us = others == 'yes' and MIN_REST_US or UNSEEN_REST_US
  if redis.pcall('ZADD', KEYS[QUEUE], 'NX', as_ticket(now_us + rest_us), OTHERS) == 1 then
    redis.call('PEXPIRE', KEYS[QUEUE], QUEUE_EXTRA_MS)
  end
end

-- Plans the next turn of other libraries, after a turn in which no waiter saw them take the lock.
-- The more recently they were seen, the sooner it comes. After a minute they are forgotten.
local function plan_next_turn(others, seen)
  local age_ms = wall_ms() - (tonumber(seen or 0) - TOMBSTONES)
  local rest_us = math.max(MIN_REST_US, math.min(age_ms * 1000, MAX_REST_US))
  if age_ms >= TOMBSTONE_MS then
    redis.call('ZREM', KEYS[QUEUE], '!' .. OTHERS)
    if others ~= 'yes' then rest_us = UNSEEN_REST_US end
  end
  redis.pcall('ZADD', KEYS[QUEUE], as_ticket(wall_us() + rest_us), OTHERS)
end

-- Begins or continues the turn of other libraries, whose member was first in the queue with this
-- score. Returns how long the lock stays free for them (ms), or nil if it need not stay free.
local function turn_of_others(others, score, me, was_held)
  if others == 'no' then return end
  local seen = redis.pcall('ZSCORE', KEYS[QUEUE], '!' .. OTHERS)
  if type(seen) == 'table' then return end
  local ends = score
  if score >= FIRST_TICKET then
    -- A lock that was found free has not kept other libraries out, so they need no turn unless a
    -- waiter has seen them.
    if not seen and not was_held then return end
    if not name_successor_watch(me, NOBODY, digits(TURN_MS)) then
      redis.pcall('ZREM', KEYS[QUEUE], '!' .. OTHERS)
      return
    end
    ends = wall_ms() + TURN_MS
  elseif score <= wall_ms() then
    plan_next_turn(others, seen)
    return
  end
  put_back(OTHERS, digits(ends))
  return ends - wall_ms()
end
