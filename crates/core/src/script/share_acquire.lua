-- Takes a share if it fits and no live waiter is before it. If the token already has a share,
-- extends it: a waiter confirms its provisional share in this way. Otherwise a caller that waits
-- joins the queue.
--
-- KEYS    1 lock, 2 fence, 3 queue, 4 shares
-- ARGV    those of acquire.lua, without a proposal
-- Replies {request, 'shared', number, slot, slot, ...}, or a refusal as from acquire.lua. While a
--         group holds the lock, its "ms left" are those of the share that ends first.
--         'request number': the share has begun a group, and has its first slots
-- Atomic  because two callers could take the last permit.
local proves_rights = ARGV[11] == 'prove'

-- The usual case: the lock has no holder and no queue.
require 'lib/free_lock'
require 'lib/new_group'
if not proves_rights and redis.call('EXISTS', KEYS[LOCK], KEYS[QUEUE]) == 0 then
  local clock = clock_digits()
  if is_usual(clock, redis.pcall('GET', KEYS[FENCE]), clock) then
    local ttl = tonumber(ARGV[3])
    local group_ttl = begin_group(ARGV[2], nil, tonumber(string.sub(clock, 1, -4)), ttl)
    if group_ttl then
      local retention = ARGV[4] - ttl
      redis.call('SET', KEYS[FENCE], clock, 'PX', digits(group_ttl + retention))
      return ARGV[1] .. ' ' .. clock
    end
  end
end

-- Handles all other cases. The libraries are included inside this function, where they cost the
-- fast path nothing.
local function in_general()
  require 'lib/arguments'
  require 'lib/primary'
  require 'lib/values'
  require 'lib/closed_group'

  -- Returns the time (ms) after which the caller should ask again: when the first share ends, since
  -- that may make room, or else when the lock expires.
  local function ms_left(value)
    local first = value == SHARED and live_shares(1)[2]
    return first and first - end_score(0) or redis.call('PTTL', KEYS[LOCK])
  end

  -- Takes a share, joins the queue, or refuses. Included code costs time whenever it is reached, so
  -- each library is included only after the cases that do not need it.
  local function acquire_share(caller)
    local value, other_type = read(LOCK)
    local is_holder = is_entitled(caller.token, value)
    local is_newcomer = caller.entry and #ARGV <= 7
    if value and is_newcomer and not is_holder then
      local queued = join_behind_holders(caller, value)
      if queued then return queued end
    end

    require 'lib/hold_share'
    require 'lib/quiet_group'
    -- A connection's first request skips no command. Before Redis 7, only that shows a missing
    -- permission before the work begins.
    local is_quiet = value == SHARED and not caller.proves_rights and quiet_group(wall_ms())
    if is_quiet and (is_holder or fits(caller.token)) then
      return hold_share(caller, value, is_holder)
    end

    require 'lib/group'
    if is_holder then return hold_share(caller, value, true, admit) end

    require 'lib/late'
    require 'lib/serve'
    require 'lib/suspect'
    require 'lib/join'
    local late = refuse_if_late(caller.request, caller.token)
    if late then return late end
    if other_type then return {caller.request, 'type', other_type, ms_left()} end
    local _, fault = next_number()
    if fault then return {caller.request, 'fault', fault} end

    -- Join an existing queue first, so that waiters are served in order. Without a queue, the caller
    -- joins only later, if it gets no share.
    local ticket = caller.entry and redis.call('EXISTS', KEYS[QUEUE]) == 1 and join(caller)
    local outcome, turn_ms = 'blocked', nil
    if not value then
      remove_suspect(caller.suspect, caller.token)
      outcome, turn_ms = serve(caller, caller.token, false)
    elseif value == SHARED then
      local has_granted
      outcome, has_granted = admit(caller, caller.token)
      if outcome == 'nobody' and not fits(caller.token) then outcome = 'blocked' end
      if has_granted then cover() end
    end

    if outcome == 'me' or outcome == 'nobody' then return hold_share(caller, value, false, admit) end
    if outcome == 'more' then
      if ticket then redis.call('PEXPIRE', KEYS[QUEUE], QUEUE_EXTRA_MS) end
      return {caller.request, 'more'}
    end
    ticket = ticket or caller.entry and join(caller)
    if ticket and caller.proves_rights then test_channel(caller.entry) end
    if outcome == 'others' then return refuse(caller, ticket, OTHERS, turn_ms) end
    -- If the lock was free, it has just gone to a waiter, so read it again.
    value = value or read(LOCK)
    return refuse(caller, ticket, value, ms_left(value))
  end

  if proves_rights then
    require 'lib/rights'
    require 'lib/role'
    local refusal = missing_rights(true) or replica_refusal()
    if refusal then return refusal end
  end
  -- Refuse on a replica. The check is itself a write, and after a script's first write even a server
  -- that is out of memory accepts those that admit waiters.
  local refusal = not_primary(QUEUE)
  if refusal then return refusal end
  return acquire_share({
    request = ARGV[1],
    token = ARGV[2],
    ttl = ARGV[3],
    retention = ARGV[4] - ARGV[3],
    entry = given(ARGV[5]),
    others = given(ARGV[7]),
    ticket = string.match(ARGV[8] or '', '^%d+$'),
    lead = string.match(ARGV[8] or '', '^%-(%d+)$'),
    previous = given(ARGV[9]),
    suspect = given(ARGV[10]),
    proves_rights = proves_rights,
  })
end
return in_general()
