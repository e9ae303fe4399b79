-- Arithmetic with TTLs and with the server's clock.
require 'lib/clock'

local time_s, time_us -- read and converted once for each script

local function seconds_and_micros()
  if not time_s then
    local time = redis.call('TIME')
    time_s, time_us = tonumber(time[1]), tonumber(time[2])
  end
  return time_s, time_us
end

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

local function wall_ms()
  local seconds, micros = seconds_and_micros()
  return seconds * 1000 + math.floor(micros / 1000)
end

-- An integer as text: tostring would print 1.79e+15.
local function digits(number)
  return string.format('%.0f', number)
end
