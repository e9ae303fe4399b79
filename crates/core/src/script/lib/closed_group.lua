-- The fast path by which a new waiter for a share joins the queue. It applies if a writer or a full
-- group holds the lock, so that nobody can be admitted.
require 'lib/held_lock'
require 'lib/members'

-- Joins the queue and returns the reply, if the fast path applies. Otherwise it changes nothing and
-- returns nil. `value` is the value of the lock's key. The caller must not already hold the lock or
-- a share.
local function join_behind_holders(caller, value)
  if value ~= SHARED then return join_as_newcomer(caller.request, caller.token, caller.entry) end
  if not is_full() then return end
  local first =
    redis.call('ZRANGEBYSCORE', KEYS[SHARES], '2e10', '+inf', 'WITHSCORES', 'LIMIT', '0', '1')
  local ms_left = tonumber(first[2] or 0) - end_score(0)
  -- A share that has ended makes room, so the fast path does not apply.
  if ms_left < 0 then return end
  return join_as_newcomer(caller.request, caller.token, caller.entry, ms_left)
end
