-- The members of a queue.
require 'lib/queue'
require 'lib/time'

-- The token, the channel and the TTL of a provisional grant; nothing for any other member.
local function parse_entry(member)
  local token, channel, grant_ttl = string.match(member, '^([!-~]+) ([!-~]+) ([1-9]%d*)$')
  if grant_ttl and #grant_ttl < 16 then return token, channel, grant_ttl end
end

-- Restores a popped member. Popping the last one deleted the queue, and with it its TTL.
local function put_back(member, score)
  redis.call('ZADD', KEYS[QUEUE], score, member)
  redis.call('PEXPIRE', KEYS[QUEUE], QUEUE_EXTRA_MS)
end

-- The mark of a question that a waiter has not answered while it has this score: see lib/question.
local function question_mark(entry, score)
  return '!' .. entry .. ' ' .. digits(score)
end
