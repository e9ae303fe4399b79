-- Reading the set of shares, which lib/share_set describes.
require 'lib/time'
require 'lib/terms'

-- The token of the writer that would downgrade to this share.
local function without_terms(token)
  return terms(token) and string.match(token, '^(.*)%%p')
end

local function end_score(ttl)
  return score_after(wall_ms(), tonumber(ttl))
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
