-- The fast path of an acquisition: the lock has no holder and no queue, and its last fencing token
-- is below the new one.
require 'lib/clock'

-- Whether the fast path may grant the fencing token `number`, which is the proposal or else the
-- clock. If not, lib/acquire decides. `last` is the reply to a GET of the fence key. Only a
-- proposal needs the `ttl`.
--
-- Fencing tokens are compared as text, since converting one costs as much as a Redis command. That
-- is valid from the year 2001 to 2223, when they have 16 digits and the first is below 8.
local function is_usual(number, last, clock, ttl)
  if #number ~= 16 or number >= '8' then return false end
  if number ~= clock then
    -- Leave a proposal to lib/acquire if it is over an hour from the clock, or ahead by more than
    -- the lock's TTL.
    local ahead_us = number - clock
    if math.abs(ahead_us) > 3600000000 or ahead_us > ttl * 1000 then return false end
  end
  return not last or #last == 16 and last < number and string.find(last, '^[1-9]%d*$')
end
