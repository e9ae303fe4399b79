-- Entering and leaving the group of shares.
require 'lib/shares'
require 'lib/new_share'

-- A cache of the permits in use, and of the lowest limit of any holder. They are read when first
-- needed, and the functions in this file keep them up to date.
local in_use, least_limit

local function read_counts()
  if in_use then return end
  in_use = permits_in_use()
  local least =
    redis.call('ZRANGEBYSCORE', KEYS[SHARES], '1e10', '(2e10', 'WITHSCORES', 'LIMIT', '0', '1')
  least_limit = least[2] and least[2] - LIMITS or math.huge
end

local function forget_counts()
  in_use, least_limit = nil, nil
end

-- Whether the permits in use have reached the lowest limit of any holder.
local function is_full()
  read_counts()
  return in_use >= least_limit
end

-- Whether the share that this token asks for can enter the group without exceeding its own limit or
-- that of any holder. False for the token of an exclusive lock.
local function fits(token)
  local permits, limit = terms(token)
  if not permits then return false end
  read_counts()
  return in_use + permits <= math.min(limit, least_limit)
end

-- Returns the expiry score of the token's share, or false if it has none or the share has ended.
local function live_score(token)
  local score = tonumber(redis.call('ZSCORE', KEYS[SHARES], token) or 0)
  return score >= end_score(0) and score
end

-- Whether the token may have its share without queueing. It may if it already has the share, if a
-- hand-over gave it the whole lock, or if it belongs to the writer that is downgrading.
local function is_entitled(token, value)
  if value == SHARED then return live_score(token) end
  return value == token or value == without_terms(token)
end

-- Returns the lowest free slot, and counts it as in use. It is found by binary search, as the first
-- n for which fewer than n + 1 of the slots 0 to n are taken.
local function take_slot()
  local low, high = 0, in_use
  local probe = high - 1 -- usually there is no gap
  while low < high do
    local taken = redis.call('ZCOUNT', KEYS[SHARES], '0', probe)
    if taken > probe then low = probe + 1 else high = probe end
    probe = math.floor((low + high) / 2)
  end
  in_use = in_use + 1
  return low
end

-- Adds a share to the group, in the lowest free slots.
local function enter(token, ttl)
  read_counts()
  local ends = end_score(ttl)
  -- The set is gone if this script has removed its last share. Then try PEXPIRE first, so that a
  -- user without that permission leaves no set without a TTL.
  local set_ttl = least_limit == math.huge and covering_ttl(ends, wall_ms())
  if set_ttl then redis.call('PEXPIRE', KEYS[SHARES], set_ttl) end
  least_limit = math.min(least_limit, add_share(token, ends, take_slot, set_ttl))
end

local function leave(token)
  local permits = terms(token)
  redis.call('ZREM', KEYS[SHARES], token, '<' .. token, slot_member(1, token))
  for i = 2, permits or 1 do redis.call('ZREM', KEYS[SHARES], slot_member(i, token)) end
  forget_counts()
end

-- Extends a share to expire `ttl` ms from now, and never shortens it. Returns the score of its end,
-- or false if the token has no share. `score` saves a read, if the caller has the `live_score`.
local function prolong(token, ttl, score)
  score = score or live_score(token)
  local wanted = end_score(ttl)
  if not score or score >= wanted then return score end
  redis.call('ZADD', KEYS[SHARES], digits(wanted), token)
  return wanted
end

-- Makes the lock's key and the set of shares expire with the share that ends last. Returns their
-- TTL, or nil without a share. `latest` saves a read, if the caller has that share's score.
local function cover(latest)
  latest = latest or tonumber(redis.call('ZRANGE', KEYS[SHARES], '-1', '-1', 'WITHSCORES')[2] or 0)
  local ttl = covering_ttl(latest, wall_ms())
  if not ttl then return end
  redis.call('PEXPIRE', KEYS[LOCK], ttl)
  redis.call('PEXPIRE', KEYS[SHARES], ttl)
  return ttl
end
