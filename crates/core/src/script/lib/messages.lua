-- Messages to waiters.
require 'lib/keys'

-- Whether a channel is sharded, which its hash tag shows. In a cluster, a waiter's channel is in
-- the slot of its lock. The waiter subscribes to it twice: as a sharded channel, whose messages
-- stay in the shard, and as a classic one. The classic one is for Redis 6, which has no sharded
-- channels, and for users without SPUBLISH.
local function is_sharded(channel)
  return string.sub(channel, 8, 8) == '{'
end

local function has_subscriber(command, channel)
  -- pcall, here and below: without permission for channels, the server must still release locks.
  local listening = redis.pcall('PUBSUB', command, channel)
  return not listening.err and listening[2] > 0
end

-- Whether the channel has a subscriber. The result of PUBLISH would not tell, since it also counts
-- subscribers of patterns.
local function is_heard(channel)
  return is_sharded(channel) and has_subscriber('SHARDNUMSUB', channel)
    or has_subscriber('NUMSUB', channel)
end

local function is_received(receivers)
  return type(receivers) == 'number' and receivers > 0
end

local function publish(channel, message)
  return is_sharded(channel) and is_received(redis.pcall('SPUBLISH', channel, message))
    or is_received(redis.pcall('PUBLISH', channel, message))
end

local function notify(channel, message)
  return is_heard(channel) and publish(channel, message)
end

-- Tells all waiters of a quorum lock that it was released.
local function notify_all()
  notify('tenure:free:' .. KEYS[LOCK], 'f')
end
