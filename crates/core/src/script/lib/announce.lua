-- Telling a waiter that it has the lock.
require 'lib/messages'

-- Sends the grant message, and returns whether the waiter received it. If the message has no
-- fencing token, the waiter must confirm the grant.
local function announce_grant(token, channel, number)
  if not number then return publish(channel, 'g ' .. token) end
  return publish(channel, 'g ' .. token .. ' ' .. number)
end
