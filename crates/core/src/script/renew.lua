-- Raises the TTL of each lock that its token still holds. Never lowers it, and never creates a key.
--
-- KEYS    per lease: lock, and fence if its group has a TTL for that
-- ARGV    1 request number, then per group of leases: their number, TTL (ms), TTL of the fence keys
--         (ms) or '' to leave them as they are, and the tokens. Each argument takes some of the
--         server's time, so leases share what they can.
-- Replies {request, per lease: {'renewed'} | {'gone'} | {'held', value} | {'type', type}
--         | {'error', the server's words}}
--         {request, 'renewed'} if all were, which saves a quarter of the server's time
-- Atomic  because another client could take the lock between the comparison and the PEXPIRE. A
--         server that is out of memory accepts PEXPIRE, but not SET, and holders must keep their
--         locks.
require 'lib/values'
require 'lib/time'
require 'lib/raise'
require 'lib/primary'

-- Returns the reply that says why a lock was not renewed.
local function failure(lock)
  local value = beginning(lock)
  if not value then return {'gone'} end
  if type(value) == 'string' then return {'held', value} end
  if string.sub(tostring(value.err), 1, 9) ~= 'WRONGTYPE' then return {'error', value.err} end
  return {'type', redis.call('TYPE', KEYS[lock]).ok}
end

local failures, leases, lock, group = {}, 0, 1, 2
while ARGV[group] do
  local last, ttl, fence_ttl = group + 2 + ARGV[group], ARGV[group + 1], ARGV[group + 2]
  local is_valid = is_ttl(ttl)
  for token = group + 3, last do
    leases = leases + 1
    if not is_valid then
      failures[leases] = {'error', 'ERR bad TTL'}
    elseif redis.pcall('GETRANGE', KEYS[lock], '0', '255') == ARGV[token] then
      raise_lock(lock, ttl)
      if fence_ttl ~= '' then raise_fence(lock + 1, fence_ttl) end
    else
      failures[leases] = failure(lock)
    end
    lock = lock + (fence_ttl == '' and 1 or 2)
  end
  group = last + 1
end
if not next(failures) then return {ARGV[1], 'renewed'} end
local replies = {ARGV[1]}
for i = 1, leases do replies[i + 1] = failures[i] or {'renewed'} end
return not_primary(1) or replies
