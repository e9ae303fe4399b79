-- Raises the TTL of each lock that its token still holds. Never lowers it, and never creates a key.
--
-- KEYS    per lease: lock, fence
-- ARGV    1 request number, then per lease: token, TTL (ms), TTL of the fence key (ms)
--         or '' to leave it as it is
-- Replies {request, per lease: {'renewed'} | {'gone'} | {'held', value} | {'type', type}
--         | {'error', the server's words}}
--         {request, 'renewed'} if all were, which saves a quarter of the server's time
-- Atomic  because another client could take the lock between the comparison and the PEXPIRE. A
--         server that is out of memory accepts PEXPIRE, but not SET, and holders must keep their
--         locks.
local RENEWED, valid_ttl = {'renewed'}, nil

local function renew(lock, fence, token, ttl, fence_ttl)
  if ttl ~= valid_ttl and not is_ttl(ttl) then return {'error', 'ERR bad TTL'} end
  valid_ttl = ttl
  local value = beginning(lock)
  if value == token then
    raise(lock, fence, ttl, fence_ttl)
    return RENEWED
  end
  if not value then return {'gone'} end
  if type(value) == 'string' then return {'held', value} end
  if string.sub(value.err, 1, 9) ~= 'WRONGTYPE' then return {'error', value.err} end
  return {'type', redis.call('TYPE', KEYS[lock]).ok}
end

local replies, raised = {ARGV[1]}, true
for i = 1, #KEYS / 2 do
  local reply = renew(2 * i - 1, 2 * i, ARGV[3 * i - 1], ARGV[3 * i], ARGV[3 * i + 1])
  raised = raised and reply == RENEWED
  replies[i + 1] = reply
end
if raised then return {ARGV[1], 'renewed'} end
return not_primary(2) or replies
