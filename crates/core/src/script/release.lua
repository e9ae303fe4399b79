-- If the token holds the lock, hands it to the next waiter, or deletes the key if nobody waits.
-- Also removes the token from the queue, and hands over a free lock.
--
-- KEYS    1 lock, 2 fence, 3 queue
-- ARGV    1 request number, 2 token, 3 number of the lease if several servers vote, 4 retention of
--         the fence key (ms) unless it is the default, 5 others: 'yes' or 'no', 6 '1' to leave a
--         tombstone, and then 'L' to shorten the fence key, 7 value that keeps the lock for a while,
--         8 for how long (ms), 9... the token's entries, after an optional report of timeouts:
--         '!COUNT SPREAD_MS'. From 3 on, an argument may be '', and empty arguments at the end may be
--         missing.
-- Replies {request, 'released', token, next}
--         request alone: released, and nobody is next. A table would take as long as a command.
--         {request, 'free', next}
--         {request, 'already', next}: an earlier release did it
--         {request, 'held', value at the lock}
--         {request, 'type', type at the lock}
--         next is 'nobody' | 'waiter' | 'others' | 'more'
-- Atomic  because the key could expire between the comparison and the DEL. Then another client
--         could take the lock, and this script would delete its key.
local request, token = ARGV[1], ARGV[2]
local number = ARGV[3] ~= '' and ARGV[3]

-- The fast paths: the caller has not waited, passes no special options, and nobody waits for the
-- lock. They use pcall, since a user without permission for these commands must still release the
-- lock.
require 'lib/keys'
local is_alone = #ARGV <= 5
  and redis.pcall('EXISTS', KEYS[QUEUE]) == 0
  and redis.pcall('GETRANGE', KEYS[LOCK], '0', '255') == token
if is_alone and not number then
  redis.call('DEL', KEYS[LOCK])
  return request
end

require 'lib/messages'
if is_alone and redis.pcall('GETRANGE', KEYS[FENCE], '0', '255') == number then
  redis.call('DEL', KEYS[LOCK])
  notify_all()
  return request
end

-- Handles all other cases. Included code costs time whenever it is reached, so each library is
-- included only after the cases that do not need it.
local function in_general()
  require 'lib/arguments'
  local retention = given(ARGV[4]) or DEFAULT_RETENTION_MS
  local others = given(ARGV[5])
  local flags = ARGV[6] or ''
  local leaves_tombstone = flags == '1' or flags == '1L'
  local cooling = given(ARGV[7])
  local timeouts = string.match(ARGV[9] or '', '^!(.*)')

  -- The usual case at a busy lock: the holder had waited with one queue entry, and passes no
  -- special options. Try the fast hand-over.
  require 'lib/first_waiter'
  local is_plain = #ARGV == 9 and not number and not leaves_tombstone and not cooling and not timeouts
  if is_plain and hand_to_first_waiter(token, ARGV[9], retention, others) then
    return {request, 'released', token, 'waiter'}
  end

  require 'lib/release'
  local entries = {}
  for i = timeouts and 10 or 9, #ARGV do entries[#entries + 1] = ARGV[i] end
  local caller = {
    request = request,
    token = token,
    number = number,
    retention = retention,
    others = others,
    leaves_tombstone = leaves_tombstone,
    cooling = cooling,
    cooling_ms = ARGV[8],
    timeouts = timeouts,
    entries = entries,
    entry = entries[#entries],
  }
  local reply = release(caller)
  if string.sub(flags, -1) ~= 'L' then return reply end

  require 'lib/long_ttl'
  shorten_fence(caller)
  return reply
end
return in_general()
