-- If the lock token holds the lock, raises its TTL, never lowers it, and returns its fencing token.
--
-- KEYS    1 lock, 2 fence, 3 queue
-- ARGV    1 request number, 2 token, 3 TTL (ms), 4 retention of the fence key (ms), 5 'prove' or
--         missing
-- Replies {request, 'granted', number}
--         {request, 'free'}
--         {request, 'held', value at the lock, ms left or -1}
--         {request, 'type', type at the lock, ms left or -1}
--         {request, 'fault', 'type' | 'value' | 'exhausted'}
-- Atomic  because the fencing token must belong to the lease whose TTL is raised. Unlike acquire,
--         this script never creates a key, so an expired lease stays expired.
require 'lib/keep'
require 'lib/primary'
require 'lib/rights'

local request, token, ttl, retention = ARGV[1], ARGV[2], ARGV[3], ARGV[4]
local unpermitted = ARGV[5] == 'prove' and missing_rights()
if unpermitted then return unpermitted end
if not is_ttl(ttl) then return redis.error_reply('ERR bad TTL') end
local value, other_type = read(LOCK)
if value == token then
  return keep({request = request, token = token, ttl = ttl, retention = retention})
end
local refusal = not_primary(QUEUE)
if refusal then return refusal end
if other_type then return {request, 'type', other_type, redis.call('PTTL', KEYS[LOCK])} end
if value then return {request, 'held', value, redis.call('PTTL', KEYS[LOCK])} end
return {request, 'free'}
