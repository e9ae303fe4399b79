-- Ends the token's share, removes the token from the queue, and admits the waiters that fit then.
-- The last share hands the lock to the next waiter.
--
-- KEYS    1 lock, 2 fence, 3 queue, 4 shares
-- ARGV    those of release.lua, without a number, and without a value that keeps the lock
-- Replies those of release.lua; 'free' also if a group holds the lock without this share
-- Atomic  because the last share must not end a group that another one is entering.
local request, token = ARGV[1], ARGV[2]

-- The usual case: the caller has not waited, passes no special options, and has the only share of a
-- quiet group. GETRANGE uses pcall, since the key may hold another type.
require 'lib/now'
require 'lib/quiet_group'
local first_shares = #ARGV <= 5
  and redis.pcall('GETRANGE', KEYS[LOCK], '0', '255') == SHARED
  and quiet_group(wall_ms())
local has_others = first_shares and first_shares[3]
if first_shares and first_shares[1] == token and not has_others then
  redis.call('DEL', KEYS[LOCK], KEYS[SHARES])
  return request
end

-- Handles all other cases. The libraries are included inside this function, where they cost the
-- fast path nothing.
local function in_general()
  -- The same beside other shares, which keep the lock.
  require 'lib/members'
  if has_others and live_score(token) then
    leave(token)
    cover()
    return request
  end

  require 'lib/arguments'
  require 'lib/primary'
  require 'lib/values'
  require 'lib/leave'
  require 'lib/group'

  local function has_several_shares()
    return redis.call('ZCOUNT', KEYS[SHARES], digits(end_score(0)), '+inf') > 1
  end

  -- Releases the caller's share. Included code costs time whenever it is reached, so each library is
  -- included only after the cases that do not need it.
  local function release_share(caller)
    local value = read(LOCK)
    local is_writer = value == without_terms(caller.token) -- its downgrade has not arrived
    local is_holder = is_writer or value == SHARED and live_score(caller.token)
    local tombstone_error, entry_error
    if is_writer or value == SHARED then
      tombstone_error = caller.leaves_tombstone and leave_tombstone(caller.token, is_holder)
      entry_error = leave_queue(caller, is_holder)
    end

    -- Other shares remain, so the group keeps the lock.
    if is_holder and not is_writer and has_several_shares() then
      leave(caller.token)
      local served = admit_next(caller)
      cover()
      return {caller.request, 'released', caller.token, served}
    end

    require 'lib/release'
    require 'lib/last_share'
    require 'lib/long_ttl'
    local function release_by_state()
      if is_writer then return release_as_holder(caller) end
      if value ~= SHARED then return release(caller) end
      if is_holder then
        return {caller.request, 'released', caller.token, release_last_share(caller)}
      end
      local served = admit_next(caller)
      cover()
      local reply = release_as_other(caller, value, nil, tombstone_error or entry_error)
      if reply.err then return reply end
      return {caller.request, reply[2] == 'already' and 'already' or 'free', served}
    end
    local reply = release_by_state()
    if caller.has_long_ttl then shorten_fence(caller) end
    return reply
  end

  -- Refuse on a replica. The check is itself a write, and after a script's first write even a server
  -- that is out of memory accepts those that admit waiters.
  local refusal = not_primary(QUEUE)
  if refusal then return refusal end
  local timeouts = string.match(ARGV[9] or '', '^!(.*)')
  local entries = {}
  for i = timeouts and 10 or 9, #ARGV do entries[#entries + 1] = ARGV[i] end
  local flags = ARGV[6] or ''
  return release_share({
    request = request,
    token = token,
    retention = given(ARGV[4]) or DEFAULT_RETENTION_MS,
    others = given(ARGV[5]),
    leaves_tombstone = flags == '1' or flags == '1L',
    has_long_ttl = string.sub(flags, -1) == 'L',
    timeouts = timeouts,
    entries = entries,
    entry = entries[#entries],
  })
end
return in_general()
