-- Numbers that other servers of a quorum have granted.
require 'lib/numbers'

-- Whether a number is more than an hour ahead of both the clock and the last number. Such a number
-- is refused, so that one damaged counter does not spread to the other servers.
local function is_far_ahead(number, last)
  return tonumber(number) > math.max(last or 0, wall_us()) + HOUR_S * 1000000
end
