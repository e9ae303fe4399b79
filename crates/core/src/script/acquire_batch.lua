-- Does what acquire.lua does, for the first attempts of several callers, in their order.
--
-- KEYS    all locks, all queues, all fence keys
-- ARGV    1 request number, 2 number of callers, 3 TTL (ms), 4 TTL of the fence keys (ms), 5 what
--         follows the token in the entry of callers that wait or '', 6 others: 'yes', 'no' or '',
--         then all tokens, then all proposals if several servers vote
-- Replies {request, clock (us), reply, reply, ...}. Each is a reply of acquire.lua with the caller's
--         position in place of the request number, or {position, 'error', the server's words}. A
--         caller without a reply has the lock, and its number is its proposal or else the clock.
-- Atomic  for each lock, as acquire.lua is.
local request, count, ttl, fence_ttl = ARGV[1], tonumber(ARGV[2]), ARGV[3], ARGV[4]
local TOKENS = 6
local PROPOSALS = TOKENS + count

require 'lib/free_lock'
require 'lib/batch'
local clock = clock_digits()
local replies = {request, clock}

-- Usually one command shows that all locks are free. Then this grants them until a lock occurs a
-- second time, or has an unusual number.
local granted = 0
if redis.call('EXISTS', unpack(KEYS, 1, 2 * count)) == 0 then
  local last_numbers = get_all(2 * count + 1, 3 * count)
  local is_taken = {}
  for lock = 1, count do
    local fence = 2 * count + lock
    local number = ARGV[PROPOSALS + lock] or clock
    if is_taken[KEYS[lock]] or not is_usual(number, last_numbers[lock], clock, ttl) then break end
    redis.call('SET', KEYS[fence], number, 'PX', fence_ttl)
    redis.call('SET', KEYS[lock], ARGV[TOKENS + lock], 'PX', ttl)
    is_taken[KEYS[lock]] = true
    granted = lock
  end
end
if granted == count then return replies end

require 'lib/arguments'
require 'lib/acquire'
return for_each_lock(granted + 1, count, replies, function(i)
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
