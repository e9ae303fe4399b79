-- Checks for each waiter whether it should try to acquire now, and extends the TTLs of the queues.
-- It grants nothing and moves nobody: a waiter that is answered 'go' sends its own acquisition.
--
-- KEYS    per waiter: lock, queue
-- ARGV    1 request number, then per waiter: token, entry
-- Replies {request, per waiter: {'go'} | {'held', value at the lock, ms left or -1, position}}
-- Atomic  because holder, time left and position must be of the same moment, and because a queue
--         must not expire between the check and the PEXPIRE. A server that is out of memory accepts
--         PEXPIRE, but not SET.
require 'lib/values'
require 'lib/time'
require 'lib/queue'
require 'lib/primary'

local at = {} -- the last key that was read: its waiters are adjacent

local function poll(lock, queue, token, entry)
  if KEYS[lock] ~= at.key then
    at = {key = KEYS[lock], value = read(lock)}
  end
  -- Answer 'go' if the lock is free or already this waiter's. Do so too if the key holds another
  -- type, which the acquisition will report.
  if not at.value or at.value == token then return {'go'} end
  local position = redis.call('ZRANK', KEYS[queue], entry)
  if not position then return {'go'} end
  -- Leave OTHERS out of the position: it is the placeholder for other libraries, and not a waiter.
  if position > 0 and at.others == nil then at.others = redis.call('ZRANK', KEYS[queue], OTHERS) end
  if at.others and at.others < position then position = position - 1 end
  if not at.left then
    local left = redis.call('PTTL', KEYS[lock])
    redis.call('PEXPIRE', KEYS[queue], digits(math.max(left, 0) + QUEUE_EXTRA_MS))
    at.left = left
  end
  return {'held', at.value, at.left, position}
end

local replies, kept = {ARGV[1]}, true
for i = 1, #KEYS / 2 do
  -- Use pcall, so that an error at one lock does not affect the others. That waiter gets 'go', and
  -- its acquisition reports the error.
  local polled, reply = pcall(poll, 2 * i - 1, 2 * i, ARGV[2 * i], ARGV[2 * i + 1])
  if not polled then reply = {'go'} end
  kept = kept and reply[1] ~= 'go'
  replies[i + 1] = reply
end
return not kept and not_primary(2) or replies
