-- The server's clock in microseconds, as text, which is exact whatever the year.
local function clock_digits()
  local time = redis.call('TIME')
  local micros = time[2] .. '' -- a number at Dragonfly
  if #micros < 6 then return time[1] .. string.sub('00000', #micros) .. micros end
  return time[1] .. micros
end
