-- Scripts for a batch of locks. Their KEYS are all locks, then all queues, then all fence keys.
--
-- They use `unpack`, so a client sends them only where it knows that the server is no proxy.
require 'lib/keys'

local function select_lock(i, count)
  LOCK, QUEUE, FENCE = i, count + i, 2 * count + i
end

-- The strings at a range of KEYS: false for a missing key, and an error for another type. One command
-- reads them all if the user may use MGET, which the documented permissions do not require.
local function get_all(from, to)
  local is_known, is_permitted = pcall(redis.acl_check_cmd, 'MGET', KEYS[from])
  if is_known and is_permitted then
    local values = redis.call('MGET', unpack(KEYS, from, to))
    local strings = 0
    for i = 1, #values do
      if values[i] then strings = strings + 1 end
    end
    -- MGET does not tell another type from a missing key.
    if strings == #values or strings == redis.call('EXISTS', unpack(KEYS, from, to)) then
      return values
    end
  end
  local values = {}
  for key = from, to do values[#values + 1] = redis.pcall('GET', KEYS[key]) end
  return values
end

-- Calls `one` for each lock from `first` on, and adds what it returns to the replies. An error at
-- one lock becomes that lock's reply, and does not affect the others.
local function for_each_lock(first, count, replies, one)
  for i = first, count do
    select_lock(i, count)
    local has_run, reply = pcall(one, i)
    if not has_run or reply and reply.err then
      reply = {tostring(i), 'error', type(reply) == 'table' and reply.err or tostring(reply)}
    end
    replies[#replies + 1] = reply
  end
  return replies
end
