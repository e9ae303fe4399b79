-- The fast path of an acquisition: the lock has no holder and no queue, and its last fencing token
-- is in the past.
require 'lib/clock'

-- Whether the fast path may grant the fencing token `number`, which is the proposal or else the
-- clock. If not, lib/acquire decides. `last` is the reply to a GET of the fence key. Only a
-- proposal needs the `ttl`.
--
-- Fencing tokens stay text here, since a conversion takes as long as a command. From the year 2001
-- to 2223 they have 16 digits, of which the first is below 8.
local function is_usual(number, last, clock, ttl)
  if #number ~= 16 or number >= '8' then return false end
  if number ~= clock then
    -- A proposal must be within an hour of the clock, and the clock must reach it before the lock
    -- ends.
    local ahead_us = number - clock
    if math.abs(ahead_us) > 3600000000 or ahead_us > ttl * 1000 then return false end
  end
  return not last or #last == 16 and last < number and string.find(last, '^[1-9]%d*$')
end
