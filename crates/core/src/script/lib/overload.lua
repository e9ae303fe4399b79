-- Whether the lock is overloaded. When waiters time out, a FIFO queue serves the one that is about
-- to give up. So under overload, each new waiter is queued as if it had arrived earlier by a random
-- head start. Only the order of waiters depends on this.
--
-- A grant is wasted if its caller's time runs out before the release. An overload begins after
-- several wasted grants in a row, or when a client reports that most of its many callers time out.
-- Three queue members, with scores in the range of tombstones, describe it:
--
--   WASTED    the time of the last wasted grant (ms), whose last digit is their number. A finished
--             hold removes it.
--   OVERLOAD  the end of the overload (ms), whose last digit is OVERLOADED. With any other digit,
--             nobody draws.
--   DRAWS     DRAWS_MS after the last report, so that it outlives the drawn tickets as a tombstone.
--             While it exists, a ticket of whole milliseconds counts as drawn.
require 'lib/time'
require 'lib/queue'

local OVERLOADED = 8
local MAX_SPREAD_MS = 5000
local DRAWS_MS = 160000 -- part of the wire format

-- Returns the time (ms) in the score of WASTED or OVERLOAD, or 0 if the member is missing. It uses
-- pcall, since no error here may prevent a release.
local function time_of(member)
  return (tonumber(redis.pcall('ZSCORE', KEYS[QUEUE], member)) or TOMBSTONES) - TOMBSTONES
end

-- Returns the mean head start of a new waiter (ms), which is the time until the overload ends; nil
-- without an overload.
local function spread()
  local mark = time_of(OVERLOAD)
  local left = mark - OVERLOADED - wall_ms()
  -- More than MAX_SPREAD_MS remains only if the clock has stepped back, so ignore such an overload.
  if mark % 10 == OVERLOADED and left > 0 and left <= MAX_SPREAD_MS then return left end
end
