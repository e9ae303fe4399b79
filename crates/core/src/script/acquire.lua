-- Takes the lock if it is free and has no waiters. If the token already holds it, raises its TTL
-- and never lowers it: a waiter confirms its hand-over in this way. Otherwise a caller that waits
-- joins the queue.
--
-- KEYS    1 lock, 2 fence, 3 queue
-- ARGV    1 request number, 2 token, 3 TTL (ms), 4 TTL of the fence key (ms), 5 entry of a caller
--         that waits, 6 proposal if several servers vote, 7 others: 'yes' or 'no', 8 ticket,
--         or minus the time (us) by which a caller without one is placed before now,
--         9 entry of an earlier connection, 10 suspect channel, 11 'prove'.
--         From 5 on, an argument may be '', and empty arguments at the end may be missing.
-- Replies {request, 'granted', number}
--         'request number': the same in one string. A table would take as long as a command.
--         {request, 'held', value at the lock, ms left or -1}: the value of OTHERS during the turn
--         of other libraries
--         {request, 'type', type at the lock, ms left or -1}
--         {request, 'queued', 'held', value, ms left or -1, ticket, position, last number or ''}
--         and while newcomers draw a head start, its mean (ms)
--         {request, 'cancelled'} the token was released before
--         {request, 'more'} many dead waiters were removed, or NX has failed: ask again at once
--         {request, 'fault', 'type' | 'value' | 'exhausted' | 'queue'}
--         with a proposal, each has two more fields: last number or '', clock (us)
-- Atomic  because the fencing token and the queue must belong to the same grant. Some servers let
--         other clients run between two calls of a script, so a free lock is still taken with NX.
local request, token, ttl, fence_ttl = ARGV[1], ARGV[2], ARGV[3], ARGV[4]
local proposal = ARGV[6] ~= '' and ARGV[6]
local proves_rights = ARGV[11] == 'prove'

-- The usual case: the lock has no holder and no queue.
require 'lib/keys'
require 'lib/free_lock'
if not proves_rights and redis.call('EXISTS', KEYS[LOCK], KEYS[QUEUE]) == 0 then
  local clock = clock_digits()
  local number = proposal or clock
  if is_usual(number, redis.pcall('GET', KEYS[FENCE]), clock, ttl) then
    redis.call('SET', KEYS[FENCE], number, 'PX', fence_ttl)
    if redis.call('SET', KEYS[LOCK], token, 'NX', 'PX', ttl) then
      if proposal then return {request, 'granted', number, number, clock} end
      return request .. ' ' .. number
    end
  end
end

-- The usual case at a busy lock: the first request of a caller that will wait. Try the fast path
-- into the queue.
require 'lib/held_lock'
local waits = ARGV[5] and ARGV[5] ~= ''
local lead = ARGV[8] and string.match(ARGV[8], '^%-(%d+)$')
local is_plain = #ARGV <= (lead and 8 or 7) and not proposal
if waits and is_plain and string.find(ttl, '^[1-9]%d*$') then
  local queued = join_as_newcomer(request, token, ARGV[5], nil, lead)
  if queued then return queued end
end

-- Handles all other cases. Lua creates each function anew whenever its definition runs, and clears
-- a stack slot for each local name. So the libraries are included inside this function, where they
-- cost the fast paths nothing.
local function in_general()
  require 'lib/arguments'
  require 'lib/rights'
  require 'lib/role'
  require 'lib/acquire'
  local refusal = proves_rights and (missing_rights() or replica_refusal())
  if refusal then return refusal end
  if not is_ttl(ttl) then return redis.error_reply('ERR bad TTL') end
  local reply = acquire({
    request = request,
    token = token,
    ttl = ttl,
    retention = fence_ttl - ttl,
    entry = given(ARGV[5]),
    proposal = proposal,
    others = given(ARGV[7]),
    ticket = string.match(ARGV[8] or '', '^%d+$'),
    lead = lead,
    previous = given(ARGV[9]),
    suspect = given(ARGV[10]),
  })
  if proves_rights and reply[2] == 'queued' then test_channel(ARGV[5]) end
  return reply
end
return in_general()
