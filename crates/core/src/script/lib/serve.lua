-- Handing a lock to the next waiter.
require 'lib/numbers'
require 'lib/announce'
require 'lib/watch'
require 'lib/others'

local MAX_SERVED = 64 -- entries that one call examines: about 0.5 ms if all are dead

-- Gives a waiter the lock with a short TTL, which it must renew. Returns false if it is dead.
local function hand_over(token, channel, grant_ttl, retention, number)
  if not is_heard(channel) then return false end
  -- The waiter relies on the message, so that follows the SET, which the server may refuse.
  grant(token, grant_ttl, retention, number)
  if not announce_grant(token, channel, number) then
    redis.call('DEL', KEYS[LOCK])
    return false
  end
  return true
end

-- Hands the lock to the first live waiter, and removes the dead ones before it. `me` is the
-- caller's token if it wants the lock. `was_held`: the lock is being released, and was not found
-- free. Returns one of:
--
--   'waiter'      a waiter has the lock
--   'me'          the caller is the first waiter
--   'nobody'      nobody waits
--   'others', ms  the lock stays free for other libraries
--   'more'        many dead waiters were removed, and more may follow
--
-- ZPOPMIN comes before SET, so that a server that is out of memory still hands locks over.
local function serve(caller, me, was_held)
  local number, fault
  for _ = 1, MAX_SERVED do
    -- pcall: a foreign value there must not prevent a release.
    local head = redis.pcall('ZPOPMIN', KEYS[QUEUE])
    if head.err or #head == 0 then return 'nobody' end
    local member, score = head[1], tonumber(head[2])
    local token, channel, grant_ttl = parse_entry(member)
    if score >= TOMBSTONES then
      if score - TOMBSTONES + TOMBSTONE_MS > wall_ms() then
        put_back(member, head[2])
        return 'nobody'
      end
    elseif member == OTHERS then
      local turn_ms = turn_of_others(caller.others, score, me, was_held)
      if turn_ms then return 'others', turn_ms end
    elseif token and token == me then
      return 'me'
    elseif token and channel ~= caller.suspect then
      if not number then number, fault = next_number(caller.proposal) end
      if fault then
        put_back(member, head[2])
        return 'nobody'
      end
      if hand_over(token, channel, grant_ttl, caller.retention, number) then
        watch_hand_over(me, caller.entry, channel, grant_ttl)
        plan_first_turn(caller.others, wall_us())
        return 'waiter'
      end
    end
  end
  return 'more'
end
