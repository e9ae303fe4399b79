-- Extends each of these shares of one lock. Never shortens a share, and never creates one. Then
-- admits the waiters that fit, since other shares may have ended.
--
-- KEYS    1 lock, 2 fence, 3 queue, 4 shares
-- ARGV    1 request number, 2 retention of the fence key (ms) or '' to leave it as it is, then per
--         share: token, TTL (ms)
-- Replies {request, per share: {'renewed'} | {'gone'} | {'held', value} | {'type', type}}
-- Atomic  because the lock's key must never end before a share does.
require 'lib/values'
require 'lib/primary'
require 'lib/raise'
require 'lib/group'

-- Refuse on a replica. The check is itself a write, and after a script's first write even a server
-- that is out of memory accepts ZADD.
local refusal = not_primary(QUEUE)
if refusal then return refusal end
local value, other_type = read(LOCK)

local function renew_share(token, ttl)
  if value == SHARED then return {prolong(token, ttl) and 'renewed' or 'gone'} end
  if other_type then return {'type', other_type} end
  if value and value ~= token then return {'held', value} end
  return {'gone'}
end

local replies = {ARGV[1]}
for i = 3, #ARGV, 2 do replies[#replies + 1] = renew_share(ARGV[i], ARGV[i + 1]) end
if value == SHARED then
  admit({})
  local ttl = cover()
  if ttl and ARGV[2] ~= '' then raise_fence(FENCE, digits(ttl + ARGV[2])) end
end
return replies
