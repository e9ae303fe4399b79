-- The usual way into the queue: one of our tokens holds the lock, and the caller is a new waiter.
require 'lib/free_lock'
require 'lib/queue'

-- Whether a member has a score from `now` to `highest`. The next turn of other libraries may.
local function has_later(now, highest)
  local later = redis.call('ZREVRANGEBYSCORE', KEYS[QUEUE], highest, now, 'LIMIT', '0', '2')
  return later[later[1] == OTHERS and 2 or 1]
end

-- Adds the caller's entry with the clock as its ticket, and returns the reply. In any other case it
-- changes nothing and returns nil, and lib/acquire decides. pcall: that also deals with refusals.
-- `ms_left` is when the caller should ask again, unless that is the end of the lock. `lead` is the
-- time (us) by which its client has placed it before the clock, if any.
local function join_as_newcomer(request, token, entry, ms_left, lead)
  -- With a lead, later tickets do not matter. Asked first, so that an overload costs little here.
  if lead and redis.pcall('ZSCORE', KEYS[QUEUE], OVERLOAD) then return end
  local holder = redis.pcall('GETRANGE', KEYS[LOCK], '0', '255')
  local is_ours = type(holder) == 'string' and string.sub(holder, 33, 33) == '@'
  if not is_ours or holder == token or holder == OTHERS then return end
  local tombstone = redis.pcall('ZSCORE', KEYS[QUEUE], '!' .. token)
  if tombstone then return end
  local now = clock_digits()
  local fence = redis.pcall('GET', KEYS[FENCE])
  if not is_usual(now, fence, now) then return end

  -- Without tombstones, one command shows that there is neither a later ticket nor an overload.
  if not lead and has_later(now, '+inf') then
    local ends = redis.call('ZSCORE', KEYS[QUEUE], OVERLOAD)
    if ends and ends - TOMBSTONES > now / 1000 or has_later(now, LAST_TICKET) then return end
  end
  local ticket = lead and string.format('%.0f', math.max(0, now - lead)) or now
  local has_place = redis.call('ZADD', KEYS[QUEUE], 'NX', ticket, entry) == 0
  if has_place then return end

  ms_left = ms_left or redis.call('PTTL', KEYS[LOCK])
  redis.call('PEXPIRE', KEYS[QUEUE], math.max(ms_left, 0) + QUEUE_EXTRA_MS)
  local position = redis.call('ZRANK', KEYS[QUEUE], entry)
  return {request, 'queued', 'held', holder, ms_left, ticket, position, fence or ''}
end
