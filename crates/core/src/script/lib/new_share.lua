-- Writing a new share, and the TTL of a group's keys.
require 'lib/digits'
require 'lib/terms'

local function slot_member(i, token)
  return '#' .. i .. ' ' .. token
end

-- Returns the TTL with which a group's keys outlast the share whose end has the score `ends`, or
-- nil if that share has ended. It adds 1 ms, since a TTL of zero would delete the keys.
local function covering_ttl(ends, now_ms)
  local left = ends - score_after(now_ms, 0)
  if left >= 0 then return digits(left + 1) end
end

-- Adds the token's share, whose end has the score `ends`, and returns its limit. `take_slot` chooses
-- each slot; without it, the share gets the first ones. A new set gets `set_ttl` at once, or it
-- would stay forever if a later command were denied.
local function add_share(token, ends, take_slot, set_ttl)
  local permits, limit = terms(token)
  redis.call('ZADD', KEYS[SHARES], digits(ends), token, digits(LIMITS + limit), '<' .. token,
    take_slot and take_slot() or '0', slot_member('1', token))
  if set_ttl then redis.call('PEXPIRE', KEYS[SHARES], set_ttl) end
  for i = 2, permits do
    redis.call('ZADD', KEYS[SHARES], take_slot and take_slot() or i - 1, slot_member(i, token))
  end
  return limit
end
