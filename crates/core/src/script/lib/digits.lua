-- A number as the text of an integer: tostring would print 1.79e+15.
--
-- The format '%.0f' takes as long as a command, so it is the last resort. '%d' has only 32 bits at
-- some servers, so it gets nine digits at a time. Below 1e15, that division is exact.
local function digits(number)
  number = number + 0 -- it may be text
  if number % 1 ~= 0 or number < 0 or number >= 1e15 then return string.format('%.0f', number) end
  if number < 1e9 then return string.format('%d', number) end
  local low = number % 1e9
  return string.format('%d%09d', (number - low) / 1e9, low)
end
