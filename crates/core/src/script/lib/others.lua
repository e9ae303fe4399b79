-- Turns of other libraries: short periods in which the lock is left free for them. Their clients
-- poll, so they would never get a lock that passes from waiter to waiter. The member OTHERS holds
-- their place in the queue, and a turn begins when it is first.
--
-- `others` is the caller's setting: 'yes' if other libraries use this lock, 'no' if they do not,
-- and nil if that is unknown. The functions use pcall because a migrating slot refuses commands on
-- an emptied queue. That failure is harmless: without waiters, the lock becomes free anyway.
require 'lib/time'
require 'lib/watch'

local TURN_MS = 300 -- longer than most of them pause between two polls
local MIN_REST_US = 100000 -- between two turns
local MAX_REST_US = 2000000
local UNSEEN_REST_US = 20000000 -- if none of them is known to exist

local function as_ticket(time_us)
  return digits(math.min(time_us, TOMBSTONES - 1))
end

-- After a hand-over, schedules a time at which the lock is left free for other libraries, unless
-- one is scheduled. It is cancelled when the queue empties, so it takes effect only if the lock
-- stays busy until then.
local function plan_first_turn(others, now_us)
  if others == 'no' then return end
  local rest_us = others == 'yes' and MIN_REST_US or UNSEEN_REST_US
  if redis.pcall('ZADD', KEYS[QUEUE], 'NX', as_ticket(now_us + rest_us), OTHERS) == 1 then
    redis.call('PEXPIRE', KEYS[QUEUE], QUEUE_EXTRA_MS)
  end
end

-- Schedules when the lock is next left free for other libraries, after no waiter saw them take it
-- this time. The more recently they were seen holding it, the sooner that is. A sighting older than
-- a minute is forgotten.
local function plan_next_turn(others, seen)
  local age_ms = wall_ms() - (tonumber(seen or 0) - TOMBSTONES)
  local rest_us = math.max(MIN_REST_US, math.min(age_ms * 1000, MAX_REST_US))
  if age_ms >= TOMBSTONE_MS then
    redis.call('ZREM', KEYS[QUEUE], '!' .. OTHERS)
    if others ~= 'yes' then rest_us = UNSEEN_REST_US end
  end
  redis.pcall('ZADD', KEYS[QUEUE], as_ticket(wall_us() + rest_us), OTHERS)
end

-- Leaves the lock free for other libraries, whose placeholder was first in the queue. `score` is
-- its ticket or, if the free period has already begun, its end. Returns how long the lock stays
-- free (ms), or nil if it need not stay free.
local function turn_of_others(others, score, me, was_held)
  if others == 'no' then return end
  local seen = redis.pcall('ZSCORE', KEYS[QUEUE], '!' .. OTHERS)
  if type(seen) == 'table' then return end
  local ends = score
  if score >= FIRST_TICKET then
    -- If the lock was already free, other libraries have had their chance. Then skip their turn,
    -- unless a waiter has seen one of them hold the lock.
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
