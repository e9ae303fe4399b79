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

local SHARES = 4 -- the index of the set in KEYS
local SHARED = '00000000000000000000000000000000@shared'
local LIMITS, ENDS = 1e10, 2e10
local MAX_PERMITS = 100
local MAX_SHARE_MS = 4e15 -- so that each end is exact

-- The score of a share that ends `ttl` ms after `now_ms`. A share has ended once its score is below
-- that for a TTL of 0.
local function score_after(now_ms, ttl)
  return ENDS + now_ms + (ttl < MAX_SHARE_MS and ttl or MAX_SHARE_MS)
end
