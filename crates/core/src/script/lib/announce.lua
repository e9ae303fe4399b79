-- Telling a waiter that it has the lock.
require 'lib/messages'

local FORMAT_1_CHANNEL = 23 -- the length of a channel that may belong to a client of wire format 1

-- Sends the grant message, and returns whether the waiter received it. If the message has no
-- fencing token, the waiter must confirm the grant.
local function announce_grant(token, channel, number)
  if not number then return publish(channel, 'g ' .. token) end
  if not publish(channel, 'g ' .. token .. ' ' .. number) then return false end
  if #channel == FORMAT_1_CHANNEL then publish(channel, 'g ' .. token) end
  return true
end
