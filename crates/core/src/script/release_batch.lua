-- Does what release.lua does, for several callers in their order. None of them leaves a tombstone,
-- or keeps its lock for a while.
--
-- KEYS    all locks, all queues, all fence keys
-- ARGV    1 request number, 2 number of callers, 3 retention of the fence keys (ms), 4 what follows
--         the token in the entry of callers that have waited or '', 5 others: 'yes', 'no' or '',
--         then all tokens, then all numbers of the leases if several servers vote
-- Replies {request, reply, reply, ...}. Each is a reply of release.lua with the caller's position in
--         place of the request number, or {position, 'error', the server's words}. A caller without
--         a reply has released its lock, and nobody is next.
-- Atomic  for each lock, as release.lua is.
local request, count = ARGV[1], tonumber(ARGV[2])
local TOKENS = 5
local NUMBERS = TOKENS + count

require 'lib/batch'
require 'lib/messages'

-- Whether each caller holds a lock of its own, for which nobody waits, and which has its number.
local function are_alone()
  if redis.pcall('EXISTS', unpack(KEYS, count + 1, 2 * count)) ~= 0 then return false end
  local values = get_all(1, count)
  local numbers = ARGV[NUMBERS + 1] and get_all(2 * count + 1, 3 * count) or {}
  local is_checked = {}
  for i = 1, count do
    if values[i] ~= ARGV[TOKENS + i] or numbers[i] ~= ARGV[NUMBERS + i] then return false end
    if is_checked[KEYS[i]] then return false end
    is_checked[KEYS[i]] = true
  end
  return true
end

if are_alone() then
  redis.call('DEL', unpack(KEYS, 1, count))
  if ARGV[NUMBERS + 1] then return for_each_lock(1, count, {request}, notify_all) end
  return {request}
end

require 'lib/arguments'
require 'lib/release'
return for_each_lock(1, count, {request}, function(i)
  local token = ARGV[TOKENS + i]
  local entry = given(ARGV[4]) and token .. ARGV[4]
  return release({
    request = tostring(i),
    token = token,
    number = ARGV[NUMBERS + i],
    retention = ARGV[3],
    others = given(ARGV[5]),
    entries = {entry},
    entry = entry,
  })
end)
