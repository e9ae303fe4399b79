-- Takes the lock from any holder, and hands it to the next waiter.
--
-- KEYS    1 lock, 2 fence, 3 queue
-- ARGV    1 request number, 2 token of this call, 3 '1' to delete any value at the lock,
--         else '0', 4 retention of the fence key (ms), 5 others: 'yes', 'no' or ''
-- Replies {request, 'released', value that was at the lock, next}
--         {request, 'released type', type that was at the lock, next}
--         {request, 'free', next}
--         next is 'nobody' | 'waiter' | 'others' | 'more'
--         {request, 'held', value at the lock} not written by a lock library, so it stays
--         {request, 'type', type at the lock} it stays, too
--         {request, 'cancelled'} the token was released before
--         {request, 'fault', 'queue'}
-- Atomic  because the reply must name the holder that lost the lock, and because a command that
--         arrives after its undo must find the tombstone.
require 'lib/arguments'
require 'lib/foreign'
require 'lib/late'
require 'lib/primary'
require 'lib/serve'

local request, token = ARGV[1], ARGV[2]
local caller = {retention = ARGV[4], others = given(ARGV[5])}
local late = refuse_if_late(request, token)
if late then return late end
local value, other_type = read(LOCK)
if not value and not other_type then
  return not_primary(QUEUE) or {request, 'free', (serve(caller, nil, false))}
end
if ARGV[3] ~= '1' and not may_be_lock(value) then
  local refusal = not_primary(QUEUE)
  if refusal then return refusal end
  if other_type then return {request, 'type', other_type} end
  return {request, 'held', value}
end
local served = serve(caller, nil, true)
if served ~= 'waiter' then
  redis.call('DEL', KEYS[LOCK])
  notify_all()
end
if other_type then return {request, 'released type', other_type, served} end
return {request, 'released', value, served}
