-- The fast path into the queue: one of our tokens holds the lock, and the caller is a new waiter.
require 'lib/free_lock'
require 'lib/queue'

-- Whether a queue member has a score from `now` to `highest`. It ignores OTHERS, the placeholder
-- for other libraries, whose score may lie in the future.
local function has_later(now, highest)
  local later = redis.call('ZREVRANGEBYSCORE', KEYS[QUEUE], highest, now, 'LIMIT', '0', '2')
  return later[later[1] == OTHERS and 2 or 1]
end

-- Adds the caller's entry with the clock as its ticket, and returns the reply. If the fast path
-- does not apply, it changes nothing and returns nil, and the general path takes over. It uses
-- pcall so that a refused command does the same.
--
-- `ms_left`, if given, replaces the lock's TTL as the time after which the caller should ask again.
-- `lead`, if given, is how far (us) to backdate the ticket.
local function join_as_newcomer(request, token, entry, ms_left, lead)
  -- A backdated ticket may go anywhere in the queue, so it needs the general path only under
  -- overload. Check that first, so that an overloaded lock spends little time here.
  if lead and redis.pcall('ZSCORE', KEYS[QUEUE], OVERLOAD) then return end
  local holder = redis.pcall('GETRANGE', KEYS[LOCK], '0', '255')
  local is_ours = type(holder) == 'string' and string.sub(holder, 33, 33) == '@'
  if not is_ours or holder == token or holder == OTHERS then return end
  local tombstone = redis.pcall('ZSCORE', KEYS[QUEUE], '!' .. token)
  if tombstone then return end
  local now = clock_digits()
  local fence = redis.pcall('GET', KEYS[FENCE])
  if not is_usual(now, fence, now) then return end

  -- Leave the fast path if the lock is overloaded or a waiter has a later ticket. Usually no member
  -- scores above `now`, which rules out both with one command. If one does, it may be just a
  -- tombstone, so check the two conditions separately.
  if not lead and has_later(now, '+inf') then
    local ends = redis.call('ZSCORE', KEYS[QUEUE], OVERLOAD)
    if ends and ends - TOMBSTONES > now / 1000 or has_later(now, LAST_TICKET) then return end
  end
  local ticket = lead and string.format('%.0f', math.max(0, now - lead)) or now
  local has_place = redis.call('ZADD', KEYS[QUEUE], 'NX', ticket, entry) == 0
  if has_place then return end

  ms_left = ms_left or redis.call('PTTL', KEYS[LOCK])
  redis.call('PEXPIRE', KEYS[QUEUE], string.format('%.0f', math.max(ms_left, 0) + QUEUE_EXTRA_MS))
  local position = redis.call('ZRANK', KEYS[QUEUE], entry)
  return {request, 'queued', 'held', holder, ms_left, ticket, position, fence or ''}
end
