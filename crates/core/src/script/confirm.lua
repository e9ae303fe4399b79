-- If the lock token holds the lock, raises the last fencing token to at least the given one, and
-- returns the result.
--
-- KEYS    1 lock, 2 fence, 3 queue
-- ARGV    1 request number, 2 token, 3 number, 4 TTL (ms), 5 retention of the fence key (ms)
-- Replies {request, clock (us), 'ours', last number}
--         {request, clock (us), 'gone'}
--         {request, clock (us), 'held', value at the lock, ms left or -1}
--         {request, clock (us), 'type', type at the lock, ms left or -1}
--         {request, clock (us), 'fault', 'type' | 'value' | 'ahead'}
-- Atomic  because another client could take the lock with the same fencing token between the
--         comparison and the SET.
require 'lib/primary'
require 'lib/votes'

local request, token, number, ttl, retention = ARGV[1], ARGV[2], ARGV[3], ARGV[4], ARGV[5]
local clock = clock_digits()
local value, other_type = read(LOCK)
if value ~= token then
  local refusal = not_primary(QUEUE)
  if refusal then return refusal end
  if other_type then return {request, clock, 'type', other_type, redis.call('PTTL', KEYS[LOCK])} end
  if value then return {request, clock, 'held', value, redis.call('PTTL', KEYS[LOCK])} end
  return {request, clock, 'gone'}
end
local last, fault = last_number()
if not fault and is_far_ahead(number, last) then fault = 'ahead' end
if fault then return not_primary(QUEUE) or {request, clock, 'fault', fault} end
if last and last > tonumber(number) then number = digits(last) end
local fence_ttl = math.max(redis.call('PTTL', KEYS[FENCE]), number_ttl(number, ttl, retention))
-- Write even if nothing changes, so that the script fails on a replica.
redis.call('SET', KEYS[FENCE], number, 'PX', digits(fence_ttl))
return {request, clock, 'ours', number}
