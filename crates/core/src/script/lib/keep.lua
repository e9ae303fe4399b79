-- Requests from the token that already holds the lock. They confirm a hand-over, repeat an attempt,
-- or resume a lease.
require 'lib/numbers'
require 'lib/raise'

-- Raises the lock's TTL to the caller's, and replies with the grant's fencing token.
local function keep(caller)
  local last, fault = last_number()
  if fault then return {caller.request, 'fault', fault} end
  if last then
    raise_lock(LOCK, caller.ttl)
    raise_fence(FENCE, digits(caller.ttl + caller.retention))
    return {caller.request, 'granted', digits(last)}
  end
  -- Somebody deleted the fence key, so the holder gets a new fencing token.
  local number, exhausted = next_number(caller.proposal)
  if exhausted then return {caller.request, 'fault', exhausted} end
  local ttl = math.max(redis.call('PTTL', KEYS[LOCK]), tonumber(caller.ttl))
  grant(caller.token, digits(ttl), caller.retention, number)
  return {caller.request, 'granted', number}
end
