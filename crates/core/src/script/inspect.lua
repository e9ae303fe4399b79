-- Reads the holder, the remaining TTL, the fencing token of the last grant, the waiters, and what
-- would prevent the next grant.
--
-- KEYS    1 lock, 2 fence, 3 queue, 4 shares
-- ARGV    1 request number, 2 maximum number of listed waiters, and of listed shares, 3 '1' to answer
--         without proof that this is a primary, else '0'
-- Replies {request, clock (us), 'primary' | 'replica' | 'unverified', number or '',
--         fault or '': 'type' | 'value' | 'exhausted' | 'queue', waiting, {entry, ticket, ...},
--         'free' | 'held', value, ms left or -1 | 'type', type, ms left or -1}
--         while a group holds the lock, also: shares, permits in use, {token, ms left, ...}
--         A ticket that may have a head start begins with a minus sign.
-- Atomic  because holder, time left, fencing token and queue must be of the same moment. Writes
--         nothing.
require 'lib/numbers'
require 'lib/queue'
require 'lib/shares'

local request, most = ARGV[1], ARGV[2]

-- Finds out whether this is a primary, by trying a write that changes nothing. Returns 'primary',
-- or else 'replica' or 'unverified' with the error. Other errors, about memory, replicas, disk or
-- the key's type, still mean a primary.
--
-- Redis 6 puts the script's line first: '@user_script: 7: -READONLY …'. For a missing permission it
-- gives no error code, but 'The user …', which the pattern reads as the code 'T'.
local function source()
  local refusal = redis.pcall('ZREMRANGEBYRANK', KEYS[QUEUE], 1, 0)
  if type(refusal) ~= 'table' then return 'primary' end
  local word = string.match(tostring(refusal.err), '^[@_%l%d: ]*%-?(%u+)')
  if word == 'READONLY' then return 'replica', refusal end
  if word == 'ERR' or word == 'NOPERM' or word == 'T' then return 'unverified', refusal end
  return 'primary'
end

local function permits_between(min, max)
  local sum = 0
  for _, token in ipairs(redis.call('ZRANGEBYSCORE', KEYS[SHARES], min, max)) do
    local permits = terms(token)
    sum = sum + (permits or 0)
  end
  return sum
end

-- Returns the number of live shares, and the sum of their permits. Expired shares keep their slots
-- until a script removes them, so the count of slots may be too high. If every share has one
-- permit, counting shares is enough. Otherwise read the live or the expired shares, whichever are
-- fewer.
local function count_shares()
  local now = digits(end_score(0))
  local live = redis.call('ZCOUNT', KEYS[SHARES], now, '+inf')
  local ended = redis.call('ZCOUNT', KEYS[SHARES], '2e10', '(' .. now)
  local slots = permits_in_use()
  if slots == live + ended then return live, live end
  if live < ended then return live, permits_between(now, '+inf') end
  return live, math.max(slots - permits_between('2e10', '(' .. now), 0)
end

local from, refusal = source()
if refusal and ARGV[3] ~= '1' then return refusal end
local number = last_number_digits()
local _, fault = next_number()
local waiting = redis.pcall('ZCOUNT', KEYS[QUEUE], '-inf', LAST_TICKET)
local waiters = {}
if type(waiting) == 'number' then
  local limit = digits(most + 1)
  local found =
    redis.call('ZRANGEBYSCORE', KEYS[QUEUE], '-inf', LAST_TICKET, 'WITHSCORES', 'LIMIT', 0, limit)
  local has_draws = #found > 0 and redis.call('ZSCORE', KEYS[QUEUE], DRAWS)
  for i = 1, #found, 2 do
    if found[i] ~= OTHERS and #waiters < 2 * most then
      -- Truncate the member and round the score, since other programs may have written anything
      -- there.
      waiters[#waiters + 1] = string.sub(found[i], 1, 256)
      local ticket = digits(math.max(0, tonumber(found[i + 1])))
      waiters[#waiters + 1] = has_draws and ticket % 1000 == 0 and '-' .. ticket or ticket
    end
  end
  local turn = redis.call('ZSCORE', KEYS[QUEUE], OTHERS)
  if turn and tonumber(turn) < TOMBSTONES then waiting = waiting - 1 end
elseif string.sub(tostring(waiting.err), 1, 9) == 'WRONGTYPE' then
  waiting, fault = 0, 'queue'
else
  return waiting
end
local reply = {request, clock_digits(), from, number, fault or '', waiting, waiters}
local value, other_type = read(LOCK)
if not value and not other_type then
  reply[8] = 'free'
else
  reply[8], reply[9] = other_type and 'type' or 'held', other_type or value
  reply[10] = redis.call('PTTL', KEYS[LOCK])
end
if value == SHARED then
  local holders = live_shares(most)
  for i = 2, #holders, 2 do holders[i] = holders[i] - end_score(0) end
  reply[11], reply[12] = count_shares()
  reply[13] = holders
end
return reply
