-- Arithmetic with TTLs and with the server's clock.
require 'lib/clock'
require 'lib/now'
require 'lib/digits'

-- Whether a TTL is a positive integer. PEXPIRE with zero or less would delete the key.
local function is_ttl(ttl)
  return string.match(ttl, '^[1-9]%d*$') ~= nil
end

-- Returns the server's clock plus `ahead` seconds, in microseconds. The seconds are added first, so
-- that the sum is exact up to 2^53.
local function wall_us(ahead)
  local seconds, micros = seconds_and_micros()
  return (seconds + (ahead or 0)) * 1000000 + micros
end
