-- The grant of a share.
require 'lib/numbers'
require 'lib/members'
require 'lib/new_group'

-- Gives the caller a share with a new fencing token, or prolongs its share if it `is_holder`.
-- `value` is the value of the lock's key. `admit` is the function of lib/group, or nil if the group
-- is quiet.
local function hold_share(caller, value, is_holder, admit)
  local number, fault = next_number()
  if fault then return {caller.request, 'fault', fault} end
  local ttl = tonumber(caller.ttl)
  if value ~= SHARED then
    ttl = math.max(ttl, redis.call('PTTL', KEYS[LOCK]))
    if not begin_group(caller.token, value, wall_ms(), ttl) then return {caller.request, 'more'} end
  elseif is_holder then
    prolong(caller.token, ttl)
  else
    enter(caller.token, ttl)
  end
  local outcome, has_granted
  if admit then outcome, has_granted = admit(caller) end
  local fence_ttl = number_ttl(number, cover(), caller.retention)
  redis.call('SET', KEYS[FENCE], number, 'PX', digits(fence_ttl))
  -- If `admit` reached one of its limits before it admitted anybody, have the caller repeat its
  -- request. No other request would reach the live waiters behind many dead ones.
  if outcome == 'more' and not has_granted then return {caller.request, 'more'} end
  local reply = {caller.request, 'shared', number}
  local permits = terms(caller.token)
  for i = 1, permits do
    reply[3 + i] = tonumber(redis.call('ZSCORE', KEYS[SHARES], slot_member(i, caller.token)))
  end
  return reply
end
