-- Shortening the fence key's TTL at a release. A grant gives that key the lock's whole TTL, so with
-- a TTL of a year, each released lock would leave it for a year.
require 'lib/numbers'

-- Shortens the fence key's TTL, so that the retention begins now, or at the end of the caller's
-- minimum hold. Does nothing if another client holds the lock, since that holder relies on the TTL
-- that it has set.
local function shorten_fence(caller)
  -- pcall: the release is done, and must not fail. A migrating slot refuses a key that is gone.
  pcall(function()
    local value = read(LOCK)
    local last = last_number()
    if not last or value and value ~= caller.cooling then return end
    local ttl = number_ttl(last, value and caller.cooling_ms or 0, caller.retention)
    if redis.call('PTTL', KEYS[FENCE]) > ttl then redis.call('PEXPIRE', KEYS[FENCE], digits(ttl)) end
  end)
end
