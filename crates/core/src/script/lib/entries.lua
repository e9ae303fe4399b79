-- The members of a queue.
require 'lib/queue'
require 'lib/time'

local PROVISIONAL_TTL = 1000 -- how long (ms) a waiter has to show that it runs

-- Parses a waiter's entry into its lock token, its channel and the TTL that a hand-over gives the
-- key. Returns nothing for any other member.
local function parse_entry(member)
  local token, channel, grant_ttl = string.match(member, '^([!-~]+) ([!-~]+) ([1-9]%d*)$')
  if grant_ttl and #grant_ttl < 16 then return token, channel, grant_ttl end
end

-- Whether an entry is older than half the TTL that it asks for. It then gets only a short grant,
-- which its waiter must confirm. Otherwise each waiting process of a dead host would block the lock
-- for a whole TTL. Half is enough: a dead holder's key lasts at least two thirds of a TTL, so its
-- host's entries are outdated when the key expires.
local function is_outdated(grant_ttl, ticket, now)
  local ttl_ms, age_us = tonumber(grant_ttl), now - ticket
  if ttl_ms <= PROVISIONAL_TTL or age_us <= ttl_ms * 500 then return false end
  if age_us > ttl_ms * 1000 then return true end
  -- Under overload, a random head start backdates a ticket, which then looks older than it is. Such
  -- a ticket is a whole number of milliseconds, and the queue has the member DRAWS. Treat the
  -- ticket as outdated only after a whole TTL. Otherwise nearly every waiter of an overloaded lock
  -- would get a short grant that it must confirm.
  local is_drawn = ticket % 1000 == 0 and tonumber(redis.pcall('ZSCORE', KEYS[QUEUE], DRAWS))
  return not is_drawn
end

-- Puts a popped member back, and restores the queue's TTL, which is lost if the pop emptied the
-- queue.
local function put_back(member, score)
  redis.call('ZADD', KEYS[QUEUE], score, member)
  redis.call('PEXPIRE', KEYS[QUEUE], QUEUE_EXTRA_MS)
end

-- Returns the queue member that records a liveness check of the waiter with this entry. The check
-- is unanswered as long as the waiter's score equals `score`: see lib/question.
local function question_mark(entry, score)
  return '!' .. entry .. ' ' .. digits(score)
end
