-- Shortening the fence key's TTL at a release. A grant makes the fence key outlive the lock's whole
-- TTL. So without this, a lock with a TTL of a year would leave its fence key for a year, even if
-- released at once.
require 'lib/numbers'

-- Shortens the fence key's TTL, so that the retention begins now, or at the end of the caller's
-- minimum hold. Does nothing if another client holds the lock, since that holder relies on the TTL
-- that it has set.
local function shorten_fence(caller)
  -- Use pcall, since the release is done and must not fail now. A migrating slot refuses commands
  -- on a key that was just deleted.
  pcall(function()
    local value = read(LOCK)
    local last = last_number()
    if not last or value and value ~= caller.cooling then return end
    local ttl = number_ttl(last, value and caller.cooling_ms or 0, caller.retention)
    if redis.call('PTTL', KEYS[FENCE]) > ttl then redis.call('PEXPIRE', KEYS[FENCE], digits(ttl)) end
  end)
end
