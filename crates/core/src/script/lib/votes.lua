-- Checks fencing tokens that other servers of a quorum have granted.
require 'lib/numbers'

-- Whether a fencing token is more than an hour ahead of both the clock and the last fencing token.
-- It is then refused, so that one damaged counter does not spread to the other servers.
local function is_far_ahead(number, last)
  return tonumber(number) > math.max(last or 0, wall_us()) + HOUR_S * 1000000
end
