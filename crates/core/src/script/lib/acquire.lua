-- The acquisition of one lock, whatever its state. The top-level acquire.lua lists the replies, and
-- explains the fields of `caller`: request, token, ttl, retention, and where given entry, proposal,
-- others, ticket, lead, previous and suspect.
require 'lib/late'
require 'lib/keep'
require 'lib/serve'
require 'lib/suspect'
require 'lib/join'

-- Acquires a lock that nobody holds. If a live waiter is before the caller, that waiter gets it
-- instead.
local function acquire_unheld(caller)
  local number, fault = next_number(caller.proposal)
  if fault then return {caller.request, 'fault', fault} end
  local served, turn_ms, ticket = 'nobody', nil, nil
  if redis.call('EXISTS', KEYS[QUEUE]) == 1 then
    ticket = caller.entry and join(caller)
    remove_suspect(caller.suspect, caller.token)
    served, turn_ms = serve(caller, caller.token, false)
  end
  if served == 'nobody' or served == 'me' then
    local is_granted = grant(caller.token, caller.ttl, caller.retention, number, true)
    return is_granted and {caller.request, 'granted', number} or {caller.request, 'more'}
  elseif served == 'more' then
    if ticket then redis.call('PEXPIRE', KEYS[QUEUE], QUEUE_EXTRA_MS) end
    return {caller.request, 'more'}
  elseif served == 'others' then
    return refuse(caller, ticket, OTHERS, turn_ms)
  end
  return refuse(caller, ticket, redis.call('GET', KEYS[LOCK]), redis.call('PTTL', KEYS[LOCK]))
end

local function attempt(caller)
  local value, other_type = read(LOCK)
  if value == caller.token then return keep(caller) end
  local late = refuse_if_late(caller.request, caller.token)
  if late then return late end
  if not value and not other_type then return acquire_unheld(caller) end
  local left = redis.call('PTTL', KEYS[LOCK])
  -- A value of another type is not a lock, so nobody waits for it.
  if other_type then return {caller.request, 'type', other_type, left} end
  return refuse(caller, caller.entry and join(caller), value, left)
end

local function acquire(caller)
  local reply = attempt(caller)
  if caller.proposal then
    -- The client needs the last fencing token and the clock for its next proposal.
    reply[#reply + 1] = last_number_digits()
    reply[#reply + 1] = clock_digits()
  end
  return reply
end
