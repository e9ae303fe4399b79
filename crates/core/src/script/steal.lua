-- Takes the lock from any holder. Its waiters keep their positions.
--
-- KEYS    1 lock, 2 fence, 3 queue
-- ARGV    1 request number, 2 token, 3 TTL (ms), 4 retention of the fence key (ms), 5 '1' to replace
--         any value at the lock, else '0', 6 'prove' or missing
-- Replies {request, 'granted', number}
--         {request, 'held', value at the lock, ms left or -1} not written by a lock library
--         {request, 'type', type at the lock, ms left or -1}
--         {request, 'cancelled'} the token was released before
--         {request, 'fault', 'type' | 'value' | 'exhausted' | 'queue'}
-- Atomic  because the fencing token must belong to this hold, and because a command that arrives
--         after its undo must find the tombstone. SET replaces a value of any type.
require 'lib/foreign'
require 'lib/late'
require 'lib/numbers'
require 'lib/primary'
require 'lib/rights'
require 'lib/role'

local request, token, ttl, retention = ARGV[1], ARGV[2], ARGV[3], ARGV[4]
local unfit = ARGV[6] == 'prove' and (missing_rights() or replica_refusal())
if unfit then return unfit end
if not is_ttl(ttl) then return redis.error_reply('ERR bad TTL') end
local late = refuse_if_late(request, token)
if late then return late end
local value, other_type = read(LOCK)
if (value or other_type) and ARGV[5] ~= '1' and not may_be_lock(value) then
  local refusal = not_primary(QUEUE)
  if refusal then return refusal end
  if other_type then return {request, 'type', other_type, redis.call('PTTL', KEYS[LOCK])} end
  return {request, 'held', value, redis.call('PTTL', KEYS[LOCK])}
end
local number, fault = next_number()
if fault then return {request, 'fault', fault} end
grant(token, ttl, retention, number)
return {request, 'granted', number}
