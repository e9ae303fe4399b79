-- Does what acquire.lua does, for the first attempts of several callers, in the order given.
--
-- KEYS    all locks, all queues, all fence keys
-- ARGV    1 request number, 2 number of callers, 3 TTL (ms), 4 TTL of the fence keys (ms), 5 what
--         follows the token in the entry of callers that wait or '', 6 others: 'yes', 'no' or '',
--         7 '1' if a lock occurs twice, then all tokens, then all proposals if several servers vote
-- Replies {request, clock (us), reply, reply, ...}. Each is a reply of acquire.lua with the caller's
--         position in place of the request number, or {position, 'error', the server's words}. A
--         caller without a reply has the lock, and its number is its proposal or else the clock.
-- Atomic  for each lock, as acquire.lua is.
local request, count, ttl, fence_ttl = ARGV[1], tonumber(ARGV[2]), ARGV[3], ARGV[4]
local TOKENS = 7
local PROPOSALS = TOKENS + count
local FENCES = 2 * count
-- A local is quicker to read than a global.
local KEYS, ARGV = KEYS, ARGV

require 'lib/free_lock'
require 'lib/batch'
local clock = clock_digits()
local replies = {request, clock}

-- Whether all locks can take the fast path: each is free, has no queue, and can get the proposal or
-- the clock as its fencing token.
local function are_usual()
  if ARGV[7] == '1' or redis.call('EXISTS', unpack(KEYS, 1, 2 * count)) > 0 then return false end
  local last_numbers = get_all(FENCES + 1, FENCES + count)
  -- Remember which last fencing tokens have passed is_usual. Locks granted by one earlier batch
  -- have the same one, so a single check serves them all.
  local usual_after = {}
  local strings = count
  for i = 1, count do
    local number = ARGV[PROPOSALS + i] or clock
    local last = last_numbers[i]
    if usual_after[last] ~= number then
      if not is_usual(number, last, clock, ttl) then return false end
      usual_after[last] = number
    end
    if not last then strings = strings - 1 end
  end
  -- MGET returns nil both for a missing key and for a key of another type. So if any was nil, use
  -- EXISTS to check that only the strings exist.
  return strings == count
    or strings == redis.call('EXISTS', unpack(KEYS, FENCES + 1, FENCES + count))
end

local taken = 0
if are_usual() then
  for i = 1, count do
    -- Write the fence key first, so that no lock is left behind if the server refuses that write.
    redis.call('SET', KEYS[FENCES + i], ARGV[PROPOSALS + i] or clock, 'PX', fence_ttl)
    if not redis.call('SET', KEYS[i], ARGV[TOKENS + i], 'NX', 'PX', ttl) then break end
    taken = i
  end
  if taken == count then return replies end
end

require 'lib/arguments'
require 'lib/acquire'
return for_each_lock(count, replies, function(i)
  if i <= taken then return end
  local token = ARGV[TOKENS + i]
  return acquire({
    request = tostring(i),
    token = token,
    ttl = ttl,
    retention = fence_ttl - ttl,
    entry = given(ARGV[5]) and token .. ARGV[5],
    proposal = ARGV[PROPOSALS + i],
    others = given(ARGV[6]),
  })
end)
