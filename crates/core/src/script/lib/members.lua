-- Entering and leaving the group of shares.
require 'lib/shares'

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

-- Whether the permits in use have reached the lowest limit of any holder.
local function is_full()
  read_counts()
  return in_use >= least_limit
end

-- Whether the share that this token asks for can enter the group without exceeding its own limit or
-- that of any holder. False for the token of an exclusive lock.
local function fits(token)
  local _, permits, limit = terms(token)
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
  return value == token or value == terms(token)
end

-- Returns the lowest free slot, by binary search: it is the first n for which fewer than n + 1 of
-- the slots 0 to n are taken.
local function free_slot()
  local low, high = 0, in_use
  local probe = high - 1 -- usually there is no gap
  while low < high do
    local taken = redis.call('ZCOUNT', KEYS[SHARES], '0', probe)
    if taken > probe then low = probe + 1 else high = probe end
    probe = math.floor((low + high) / 2)
  end
  return low
end

local function slot_member(i, token)
  return '#' .. i .. ' ' .. token
end

-- Adds a share to the group, in the lowest free slots. If `set_ttl` is given, the set of shares
-- gets that TTL at once. Otherwise a new set would stay forever if a later command were denied.
local function enter(token, ttl, set_ttl)
  local _, permits, limit = terms(token)
  read_counts()
  local ends = digits(end_score(ttl))
  redis.call('ZADD', KEYS[SHARES], ends, token, digits(LIMITS + limit), '<' .. token)
  if set_ttl then redis.call('PEXPIRE', KEYS[SHARES], set_ttl) end
  least_limit = math.min(least_limit, limit)
  for i = 1, permits do
    redis.call('ZADD', KEYS[SHARES], free_slot(), slot_member(i, token))
    in_use = in_use + 1
  end
end

local function leave(token)
  local _, permits = terms(token)
  redis.call('ZREM', KEYS[SHARES], token, '<' .. token, slot_member(1, token))
  for i = 2, permits or 1 do redis.call('ZREM', KEYS[SHARES], slot_member(i, token)) end
  in_use, least_limit = nil, nil
end

local function remove_all()
  redis.call('DEL', KEYS[SHARES])
  in_use, least_limit = 0, math.huge
end

-- Extends a share to expire `ttl` ms from now, and never shortens it. Returns whether the token has
-- a share.
local function prolong(token, ttl)
  local score = live_score(token)
  if score and score < end_score(ttl) then
    redis.call('ZADD', KEYS[SHARES], digits(end_score(ttl)), token)
  end
  return score
end

-- Makes the lock's key and the set of shares expire with the share that ends last. Returns their
-- TTL, or nil without a share.
local function cover()
  local latest = redis.call('ZRANGE', KEYS[SHARES], '-1', '-1', 'WITHSCORES')[2]
  local left = tonumber(latest or 0) - end_score(0)
  if left < 0 then return end
  -- Add 1 ms, since a TTL of zero would delete the keys.
  local ttl = digits(left + 1)
  redis.call('PEXPIRE', KEYS[LOCK], ttl)
  redis.call('PEXPIRE', KEYS[SHARES], ttl)
  return ttl
end
