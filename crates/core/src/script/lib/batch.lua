-- Scripts for a batch of locks. Their KEYS are all locks, then all queues, then all fence keys.
--
-- These scripts use `unpack`, so a client sends them only to a server that it knows is not a proxy.
require 'lib/keys'

local function select_lock(i, count)
  LOCK, QUEUE, FENCE = i, count + i, 2 * count + i
end

-- Whether the server has this optional command, and the user may call it. Unlike a refused call,
-- this check leaves no entry in ACL LOG. Always false before Redis 7, which lacks the check.
local function may_call(...)
  local is_known, is_permitted = pcall(redis.acl_check_cmd, ...)
  return is_known and is_permitted
end

-- The strings at a range of KEYS. A key that is missing or has another type gives no string.
local function get_all(from, to)
  if may_call('MGET', KEYS[from]) then return redis.call('MGET', unpack(KEYS, from, to)) end
  local values = {}
  for key = from, to do values[key - from + 1] = redis.pcall('GET', KEYS[key]) end
  return values
end

-- Calls `one` for each lock, and adds what it returns to the replies. An error at
-- one lock becomes that lock's reply, and does not affect the others.
local function for_each_lock(count, replies, one)
  for i = 1, count do
    select_lock(i, count)
    local has_run, reply = pcall(one, i)
    if not has_run or reply and reply.err then
      reply = {tostring(i), 'error', type(reply) == 'table' and reply.err or tostring(reply)}
    end
    replies[#replies + 1] = reply
  end
  return replies
end
