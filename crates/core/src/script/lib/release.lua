-- The release of one lock, whatever its state. The top-level release.lua lists the replies, and
-- explains the fields of `caller`: request, token, retention, entries, and where given entry (the
-- last of those), number (the fencing token), others, leaves_tombstone, cooling, cooling_ms and
-- timeouts.
require 'lib/primary'
require 'lib/raise'
require 'lib/votes'
require 'lib/serve'
require 'lib/leave'

-- How often the first waiter polls: while a tenure client holds the lock, and while another library
-- does.
local OWN_POLL_MS = 1000
local FOREIGN_POLL_MS = 100

-- Raises the last fencing token to that of the lease, so that all servers of a quorum grant the
-- same one next. It uses pcall, since no error here may prevent the release.
local function agree_on(number, retention)
  local last, fault = last_number()
  if fault or last and last >= tonumber(number) or is_far_ahead(number, last) then return end
  local left = redis.pcall('PTTL', KEYS[FENCE])
  local ttl = math.max(type(left) == 'number' and left or 0, number_ttl(number, 0, retention))
  redis.pcall('SET', KEYS[FENCE], number, 'PX', digits(ttl))
end

-- Keeps the lock until its minimum hold is over, under a placeholder token that no client owns.
local function cool_down(caller)
  -- PEXPIRE comes first, since a server that is out of memory accepts SET only after another write.
  redis.call('PEXPIRE', KEYS[LOCK], caller.cooling_ms)
  redis.call('SET', KEYS[LOCK], caller.cooling, 'PX', caller.cooling_ms)
  raise_fence(FENCE, digits(caller.cooling_ms + caller.retention))
  -- No release will follow, so tell the next waiter to poll when the key expires.
  name_successor_watch(nil, NOBODY, caller.cooling_ms)
end

local function release_as_holder(caller)
  if caller.number then agree_on(caller.number, caller.retention) end
  local served = 'nobody'
  if caller.cooling then
    cool_down(caller)
  else
    served = serve(caller, nil, true)
    if served ~= 'waiter' then redis.call('DEL', KEYS[LOCK]) end
  end
  -- Only a quorum's release carries a fencing token. A quorum has no queue, so notify all waiters.
  -- The undo of a failed attempt carries none and notifies nobody, or waiters would wake each other
  -- forever.
  if caller.number and served ~= 'waiter' then notify_all() end
  return {caller.request, 'released', caller.token, served}
end

-- Handles the release of a token that does not hold the lock: it has waited, has lost the lock, or
-- was released before. `queue_error` is the server's refusal to add the token's tombstone or to
-- remove its entries.
local function release_as_other(caller, value, other_type, queue_error)
  -- Check whether an earlier release of this token freed the lock. The check is a write that
  -- changes nothing, so that a replica refuses it.
  local mark = redis.pcall('ZADD', KEYS[QUEUE], 'XX', 'INCR', 0, released_mark(caller.token))
  local refusal = refusal_of(mark)
  if refusal then return refusal end
  -- Return that error, so that the caller repeats the release. Otherwise the token could still get
  -- the lock. If the queue's key has another type, no repeat is needed, since nothing is granted.
  if queue_error and string.sub(tostring(queue_error.err), 1, 9) ~= 'WRONGTYPE' then
    return queue_error
  end
  local is_repeated = type(mark) == 'string' or caller.cooling and value == caller.cooling
  if not value and not other_type then
    return {caller.request, is_repeated and 'already' or 'free', (serve(caller, nil, false))}
  end
  if is_repeated then return {caller.request, 'already', 'nobody'} end
  if other_type then return {caller.request, 'type', other_type} end
  return {caller.request, 'held', value}
end

-- After the first waiter has left, tells the next one to take over its polling. No message
-- announces the end of a minimum hold, of another library's hold, or of a period left free for
-- other libraries. The poll is delayed by the usual interval, so that waiters which leave in quick
-- succession cause no requests.
local function remind_next_waiter(value)
  local after_ms = value and string.sub(value, 33, 33) == '@' and OWN_POLL_MS or FOREIGN_POLL_MS
  local left = redis.call('PTTL', KEYS[LOCK])
  if left >= 0 then after_ms = math.min(after_ms, math.max(left, 1)) end
  name_successor_watch(nil, NO_SUSPECT, digits(after_ms))
end

local function release(caller)
  local value, other_type = read(LOCK)
  local is_holder = value == caller.token
  local tombstone_error = caller.leaves_tombstone and leave_tombstone(caller.token, is_holder)
  local was_first = not is_holder and is_first(caller.entries)
  local entry_error = leave_queue(caller, is_holder)
  if is_holder then return release_as_holder(caller) end
  local reply = release_as_other(caller, value, other_type, tombstone_error or entry_error)
  if was_first and not reply.err and (value or reply[3] == 'others') then remind_next_waiter(value) end
  return reply
end
