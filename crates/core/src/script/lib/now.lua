-- The server's clock, which stands still for the rest of a script once it has been read.

local time_s, time_us -- read and converted once for each script

local function seconds_and_micros()
  if not time_s then
    local time = redis.call('TIME')
    time_s, time_us = tonumber(time[1]), tonumber(time[2])
  end
  return time_s, time_us
end

local function wall_ms()
  local seconds, micros = seconds_and_micros()
  return seconds * 1000 + math.floor(micros / 1000)
end
