-- The grant of a share.
require 'lib/numbers'
require 'lib/group'

-- Begins a group with the caller's share. Returns false if the lock's key has appeared or vanished
-- since `value` was read, which happens only where scripts are not atomic.
--
-- The caller holds the lock exclusively until its share has been added. So no other share finds an
-- empty group, even if the script fails halfway.
local function begin_group(caller, value, ttl)
  local ms = digits(math.min(ttl, MAX_SHARE_MS))
  local is_taken = redis.call('SET', KEYS[LOCK], value or caller.token, value and 'XX' or 'NX', 'PX', ms)
  if not is_taken then return false end
  -- Try PEXPIRE before the set is created, so that a user without that permission fails here and
  -- leaves no set without a TTL.
  redis.call('PEXPIRE', KEYS[SHARES], ms)
  -- Delete any shares left by an earlier group that was released by force, or they would become
  -- valid again.
  remove_all()
  enter(caller.token, ttl, ms)
  redis.call('SET', KEYS[LOCK], SHARED, 'PX', ms)
  return true
end

-- Gives the caller its share, or prolongs it, with a new fencing token. `value` is the value of the
-- lock's key.
local function hold_share(caller, value)
  local number, fault = next_number()
  if fault then return {caller.request, 'fault', fault} end
  local ttl = tonumber(caller.ttl)
  if value ~= SHARED then
    ttl = math.max(ttl, redis.call('PTTL', KEYS[LOCK]))
    if not begin_group(caller, value, ttl) then return {caller.request, 'more'} end
  elseif not prolong(caller.token, ttl) then
    enter(caller.token, ttl)
  end
  local outcome, has_granted = admit(caller)
  local fence_ttl = number_ttl(number, cover(), caller.retention)
  redis.call('SET', KEYS[FENCE], number, 'PX', digits(fence_ttl))
  -- If `admit` reached one of its limits before it admitted anybody, have the caller repeat its
  -- request. No other request would reach the live waiters behind many dead ones.
  if outcome == 'more' and not has_granted then return {caller.request, 'more'} end
  local reply = {caller.request, 'shared', number}
  local _, permits = terms(caller.token)
  for i = 1, permits do
    reply[3 + i] = tonumber(redis.call('ZSCORE', KEYS[SHARES], slot_member(i, caller.token)))
  end
  return reply
end
