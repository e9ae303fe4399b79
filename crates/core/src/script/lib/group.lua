-- Admitting waiters to the group of shares.
require 'lib/members'
require 'lib/watch'
require 'lib/suspect'
require 'lib/question'

local MAX_ENDED = 64 -- shares that one call removes
local MAX_EXAMINED = 8 -- waiters that one call examines; each admitted one continues when it confirms
local MAX_HINDERED = 64 -- entries among which one call looks for a share that fits

-- Returns the token and the channel of the first live waiter that would fit into the group, and
-- whose channel is not that of the first waiter.
local function first_hindered(channel_of_head, me)
  local entries =
    redis.call('ZRANGEBYSCORE', KEYS[QUEUE], '-inf', LAST_TICKET, 'LIMIT', '0', MAX_HINDERED)
  for i = 1, #entries do
    local token, channel = parse_entry(entries[i])
    local would_enter = token and channel ~= channel_of_head and fits(token)
    if would_enter and not live_score(token) and (token == me or is_heard(channel)) then
      return token, channel
    end
  end
end

-- Starts a liveness check of the first waiter, if it blocks a share of another connection that
-- would fit. The blocked waiter is told to ask again when the answer is due. It may be frozen too,
-- so a blocked caller is told as well. That happens only if the caller is new or started the check,
-- so that not all waiters return for every check.
local function watch_head(head, caller, me)
  local _, channel_of_head = parse_entry(head)
  local own = caller.entry and string.match(caller.entry, ' (%S+)')
  local is_hindered = me and own ~= channel_of_head and fits(me)
  local token, channel = first_hindered(channel_of_head, me)
  if not token and not is_hindered then return end
  local left, is_new = question(head)
  if token then notify_watch(token, channel, NO_SUSPECT, left) end
  if is_hindered and own and token ~= me and (is_new or not caller.ticket) then
    notify_watch(me, own, NO_SUSPECT, left)
  end
end

-- Removes expired shares. Then admits waiters in order while they fit: each gets a short-lived
-- share, which it must confirm. Waiters that are dead or have missed a liveness check are removed.
-- `me` is the caller's token if it wants a share. Returns one of these words, and whether a waiter
-- got a share:
--
--   'me'       the caller is the first waiter, and fits
--   'nobody'   nobody waits any more
--   'blocked'  the group is full, or the first waiter does not fit, or is a writer
--   'more'     the call has reached one of its limits
local function admit(caller, me)
  local ended = ended_shares(MAX_ENDED)
  for i = 1, #ended do leave(ended[i]) end
  -- If a share has expired without a release, it may be the unconfirmed grant to the channel that
  -- the caller suspects of being frozen. So remove that channel's waiters.
  if #ended > 0 and me then remove_suspect(caller.suspect, me) end
  if #ended == MAX_ENDED then return 'more' end
  local outcome, granted, granted_ttl = 'more', nil, nil
  local head -- a first waiter that does not fit, while there is room for others
  for _ = 1, MAX_EXAMINED do
    -- If the group is full, stop without removing dead waiters. As behind an exclusive holder, they
    -- are removed only when they could be served.
    if is_full() then
      outcome = 'blocked'
      break
    end
    local entry = first_entry()
    if not entry then
      outcome = 'nobody'
      break
    end
    local token, channel, grant_ttl = parse_entry(entry)
    -- Drop the entry if its waiter is dead or already has a share. Admitting a leftover entry would
    -- give that share other slots.
    local waits = token and (token == me or is_heard(channel)) and not live_score(token)
    if waits and not fits(token) then
      if not skip_if_silent(entry, me) then
        outcome, head = 'blocked', entry
        break
      end
      waits = false
    else
      redis.call('ZREM', KEYS[QUEUE], entry)
    end
    if waits and token == me then
      outcome = 'me'
      break
    end
    if waits then
      enter(token, grant_ttl)
      -- The 1 is a placeholder: a share gets its fencing token and its slots when it confirms the
      -- grant.
      publish(channel, 'g ' .. token .. ' 1')
      granted, granted_ttl = channel, grant_ttl
    end
  end
  if granted then watch_hand_over(me, caller.entry, granted, granted_ttl) end
  -- Send the liveness check last. A waiter obeys only its latest message, so a later one could make
  -- the first waiter miss the check.
  if head then watch_head(head, caller, me) end
  return outcome, granted
end

-- Admits waiters, and returns the `next` field of a release's reply: 'waiter', 'more' or 'nobody'.
local function admit_next(caller)
  local outcome, has_granted = admit(caller)
  if has_granted then return 'waiter' end
  return outcome == 'more' and 'more' or 'nobody'
end
