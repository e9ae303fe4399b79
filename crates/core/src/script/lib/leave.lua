-- What a released token leaves in the queue, and what it takes out. Each command is a pcall, since
-- no error here may prevent the release.
require 'lib/time'
require 'lib/queue'

local function released_mark(token)
  return '!' .. token .. ' released'
end

-- Leaves a tombstone, and removes the old ones. Returns the server's refusal, if there is one.
local function leave_tombstone(token, is_holder)
  local score = digits(TOMBSTONES + wall_ms())
  local old = digits(TOMBSTONES + wall_ms() - TOMBSTONE_MS)
  -- This comes first: after it, a server that is out of memory also accepts the tombstone.
  redis.pcall('ZREMRANGEBYSCORE', KEYS[QUEUE], digits(TOMBSTONES), old)
  local added = redis.pcall('ZADD', KEYS[QUEUE], score, '!' .. token)
  if type(added) == 'table' then return added end
  if is_holder then redis.pcall('ZADD', KEYS[QUEUE], score, released_mark(token)) end
  if redis.call('PTTL', KEYS[QUEUE]) < QUEUE_EXTRA_MS then
    redis.call('PEXPIRE', KEYS[QUEUE], QUEUE_EXTRA_MS)
  end
end

local function leave_queue(entries)
  if #entries == 0 then return end
  -- One by one, since some services refuse `unpack`.
  for i = 1, #entries do redis.pcall('ZREM', KEYS[QUEUE], entries[i]) end
  -- If it was the last waiter, other libraries need no turn. Only tombstones may follow theirs.
  local left = redis.pcall('ZRANGE', KEYS[QUEUE], '0', '1', 'WITHSCORES')
  if left[1] == OTHERS and tonumber(left[4] or TOMBSTONES) >= TOMBSTONES then
    redis.call('ZREM', KEYS[QUEUE], OTHERS, '!' .. OTHERS)
  end
end
