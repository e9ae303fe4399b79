-- Acquire, third part: the lock has a value, or there is a queue.

-- The place behind all others.
local function last_place()
  local place = wall_us()
  local top =
    redis.call('ZREVRANGEBYSCORE', KEYS[3], LAST_TICKET, '-inf', 'WITHSCORES', 'LIMIT', 0, 2)
  -- The next turn of other libraries may be two seconds ahead.
  local last = tonumber(top[top[1] == OTHERS and 4 or 2])
  if last and last >= place then place = last + 1 end
  return place
end

-- Adds or moves the caller's entry, and returns its ticket: the lowest one that the caller has in
-- the queue or in its request. The limits keep it valid, whatever scores others wrote.
local function join()
  local old, moved = tonumber(redis.call('ZSCORE', KEYS[3], entry)), nil
  if previous ~= '' and previous ~= entry then
    moved = tonumber(redis.call('ZSCORE', KEYS[3], previous))
    if moved then redis.call('ZREM', KEYS[3], previous) end
  end
  local none = math.huge
  local place = math.min(old or none, moved or none, tonumber(ticket) or none)
  if place == none then place = last_place() end
  place = math.max(0, math.min(place, TOMBSTONES - 1))
  if place ~= old then redis.call('ZADD', KEYS[3], digits(place), entry) end
  return digits(place)
end

-- Plans the next turn of other libraries, since a client of one has the lock. It comes behind the
-- next two waiters. A waiter that comes back lost the lock to them again: then our waiters get as
-- much time before that turn as they have kept the lock, up to a second.
local function plan_turn_of_others()
  local turn, now = tonumber(redis.call('ZSCORE', KEYS[3], OTHERS) or 0), wall_us()
  local seen = redis.call('ZSCORE', KEYS[3], '!' .. OTHERS)
  if seen and turn >= FIRST_TICKET then
    if ticket == '' then return end
    local kept = math.max(0, now - (seen - TOMBSTONES) * 1000)
    turn = math.min(math.max(turn, now - kept) + 2 * kept, now + 1000000)
  else
    redis.call('ZREM', KEYS[3], OTHERS)
    local first = redis.call('ZRANGE', KEYS[3], 0, 1, 'WITHSCORES')
    for i = 2, #first, 2 do
      if tonumber(first[i]) < TOMBSTONES then turn = first[i] + 1 end
    end
  end
  redis.call('ZADD', KEYS[3], digits(math.min(turn, TOMBSTONES - 1)), OTHERS)
  redis.call('ZADD', KEYS[3], digits(TOMBSTONES + math.floor(now / 1000)), '!' .. OTHERS)
end

-- The reply if another client has the lock, or if it is the turn of other libraries for so many
-- milliseconds. With the place of a caller that waits.
local function held(value, place, turn)
  local left = turn or redis.call('PTTL', KEYS[1])
  if not place then return answer({request, 'held', value, left}) end
  if proves then
    -- The first request of a connection also tests its channel, which saves a second script. Some
    -- proxies count a subscriber for any channel.
    local channel = string.match(entry, ' (%S+)')
    if not is_heard(channel .. ':nobody') then notify(channel, '') end
  end
  -- Our tokens have an `@` behind 32 digits.
  local is_foreign = string.sub(value, 33, 33) ~= '@'
  if is_foreign then plan_turn_of_others() end
  redis.call('PEXPIRE', KEYS[3], math.max(left, 0) + QUEUE_EXTRA_MS)
  local position = redis.call('ZRANK', KEYS[3], entry)
  -- The first waiter watches a foreign holder, even if the next turn of other libraries is before
  -- it.
  if turn or is_foreign and redis.call('ZRANK', KEYS[3], OTHERS) < position then
    position = position - 1
  end
  local last = last_number()
  last = last and digits(last) or ''
  return answer({request, 'queued', 'held', value, left, place, position, last})
end

local value, other = read(1)
if value == token then return answer(keep(request, token, ttl, fence_ttl, proposal)) end
local free = not value and not other
-- A held lock without a queue has no tombstones either.
local late = (free or keys == 2) and given_up(request, token)
if late then return answer(late) end
local number, fault
if free then
  number, fault = next_number(proposal)
  if fault then return answer({request, 'fault', fault}) end
end
-- A value of another type is not a lock, so nobody waits for it.
if other then return answer({request, 'type', other, redis.call('PTTL', KEYS[1])}) end
local place = entry and join()
if not free then return held(value, place) end
