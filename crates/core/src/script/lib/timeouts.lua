-- Clients' reports of timeouts, which begin and prolong an overload. No error here may prevent a
-- release.
require 'lib/overload'

local WASTED_IN_A_ROW = 3

-- Returns a score in the range of tombstones for the time `ms`, with its last digit replaced by
-- `digit`.
local function mark_of(ms, digit)
  return digits(TOMBSTONES + ms - ms % 10 + digit)
end

-- Records a wasted grant, whose caller ran out of time before the release. Returns how many there
-- were in a row, up to WASTED_IN_A_ROW.
local function count_wasted()
  local count = math.min(time_of(WASTED) % 10 + 1, WASTED_IN_A_ROW)
  redis.pcall('ZADD', KEYS[QUEUE], mark_of(wall_ms(), count), WASTED)
  return count
end

-- Handles a report "COUNT SPREAD_MS", which may begin or prolong an overload. A COUNT of OVERLOADED
-- or more means that most of a client's many callers (a crowd) time out. A lower one means that
-- only this caller timed out, which matters only if it holds the lock. Returns whether a crowd's
-- report has marked the lock as overloaded.
local function count_timeouts(report, is_holder)
  local count, spread_ms = string.match(report, '^([1-9]%d*) (%d+)$')
  if not count then return end
  local is_crowd = tonumber(count) >= OVERLOADED
  if not is_crowd and (not is_holder or count_wasted() < WASTED_IN_A_ROW) then return end
  local lasts_ms = math.max(spread() or 0, math.min(tonumber(spread_ms), MAX_SPREAD_MS))
  local ends = mark_of(wall_ms() + lasts_ms, OVERLOADED)
  local draws = digits(TOMBSTONES + wall_ms() + DRAWS_MS)
  local added = redis.pcall('ZADD', KEYS[QUEUE], ends, OVERLOAD, draws, DRAWS)
  return is_crowd and type(added) == 'number'
end
