-- Does what release.lua does, for several callers in the order given. None of them leaves a
-- tombstone, has a minimum hold left, or reports timeouts.
--
-- KEYS    all locks, all queues, all fence keys
-- ARGV    1 request number, 2 number of callers, 3 retention of the fence keys (ms), 4 what follows
--         the token in the entry of callers that have waited or '', 5 others: 'yes', 'no' or '',
--         6 all tokens, 7 all numbers of the leases if several servers vote or ''. Both lists are
--         joined by spaces, which no token contains.
-- Replies {request, reply, reply, ...}. Each is a reply of release.lua with the caller's position in
--         place of the request number, or {position, 'error', the server's words}. A caller without
--         a reply has released its lock, and nobody is next.
-- Atomic  for each lock, as release.lua is.
local request, count = ARGV[1], tonumber(ARGV[2])
local has_numbers = ARGV[7] ~= ''

require 'lib/batch'
require 'lib/messages'

-- Whether the keys from index `first` on, one for each caller, hold the values in `list`, which are
-- joined by spaces.
local function have_values(first, list)
  -- table.concat raises an error if a key is missing or not a string, which counts as a mismatch.
  local are_strings, joined = pcall(table.concat, get_all(first, first + count - 1), ' ')
  return are_strings and joined == list
end

-- Whether each caller holds its lock and nobody waits for it. In a quorum, each fence key must also
-- hold the caller's fencing token.
local function are_alone()
  return redis.pcall('EXISTS', unpack(KEYS, count + 1, 2 * count)) == 0
    and have_values(1, ARGV[6])
    and (not has_numbers or have_values(2 * count + 1, ARGV[7]))
end

-- Does what notify_all does for each lock, with one command that finds the channels with waiters.
local function notify_all_locks()
  local channels = {}
  for i = 1, count do channels[i] = 'tenure:free:' .. KEYS[i] end
  -- pcall: if the server refuses, the loop finds no channel and nobody is notified.
  local subscribers = redis.pcall('PUBSUB', 'NUMSUB', unpack(channels))
  for i = 1, #subscribers / 2 do
    if subscribers[2 * i] > 0 then publish(channels[i], 'f') end
  end
end

local is_deleted = are_alone()
if is_deleted and redis.call('DEL', unpack(KEYS, 1, count)) == count then
  if has_numbers then notify_all_locks() end
  return {request}
end

require 'lib/arguments'
require 'lib/release'
local read_token = string.gmatch(ARGV[6], '[^ ]+')
local read_number = string.gmatch(ARGV[7], '[^ ]+')
local is_seen = {}
return for_each_lock(count, {request}, function(i)
  local token = read_token()
  local number = read_number()
  -- If DEL has run, it deleted fewer keys than there are callers, so a lock occurs twice in the
  -- batch. DEL has already done the first release of each lock.
  if is_deleted and not is_seen[KEYS[i]] then
    is_seen[KEYS[i]] = true
    if number then notify_all() end
    return
  end
  local entry = given(ARGV[4]) and token .. ARGV[4]
  return release({
    request = tostring(i),
    token = token,
    number = number,
    retention = ARGV[3],
    others = given(ARGV[5]),
    entries = {entry},
    entry = entry,
  })
end)
