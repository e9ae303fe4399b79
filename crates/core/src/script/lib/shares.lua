-- A group of shares that holds the lock.
--
-- The lock's key then has the value SHARED, which excludes everybody else. The token of a share ends
-- in "%pPERMITS/LIMIT". The shares are in one sorted set, with three ranges of scores:
--
--   score                  member
--   a slot, from 0         "#I TOKEN", for each of its permits
--   LIMITS + its limit     "<TOKEN"
--   ENDS + its end (ms)    "TOKEN"
--
-- The set of shares is valid only while the lock's key has the value SHARED. Both keys expire with
-- the share that ends last.
require 'lib/keys'
require 'lib/time'

local SHARES = 4 -- the index of the set in KEYS
local SHARED = '00000000000000000000000000000000@shared'
local LIMITS, ENDS = 1e10, 2e10
local MAX_PERMITS = 100
local MAX_SHARE_MS = 4e15 -- so that each end is exact

-- Splits a share's token into the token without its suffix, the permits and the limit. Returns
-- nothing for other tokens.
local function terms(token)
  local bare, permits, limit = string.match(token, '^(.*)%%p([1-9]%d*)/([1-9]%d*)$')
  if not bare then return end
  permits, limit = tonumber(permits), tonumber(limit)
  if permits <= math.min(limit, MAX_PERMITS) and limit < 2 ^ 32 then return bare, permits, limit end
end

local function end_score(ttl)
  return ENDS + wall_ms() + math.min(tonumber(ttl), MAX_SHARE_MS)
end

local function permits_in_use()
  return redis.call('ZCOUNT', KEYS[SHARES], '0', '(1e10')
end

-- The first `most` shares that have ended.
local function ended_shares(most)
  local now = '(' .. digits(end_score(0))
  return redis.call('ZRANGEBYSCORE', KEYS[SHARES], '2e10', now, 'LIMIT', '0', most)
end

-- The first `most` shares that have not ended, each followed by its score.
local function live_shares(most)
  local now = digits(end_score(0))
  return redis.call('ZRANGEBYSCORE', KEYS[SHARES], now, '+inf', 'WITHSCORES', 'LIMIT', '0', most)
end
