-- Beginning a group.
require 'lib/new_share'

-- Begins a group with the token's share, and returns the TTL of its keys. Returns nil if the lock's
-- key has appeared or vanished since `value` was read, which happens only where scripts are not
-- atomic.
--
-- The caller holds the lock exclusively until its share has been added. So no other share finds an
-- empty group, even if the script fails halfway.
local function begin_group(token, value, now_ms, ttl)
  local ends = score_after(now_ms, ttl)
  local ms = covering_ttl(ends, now_ms)
  -- Try PEXPIRE first, so that a user without that permission fails here and leaves no set without
  -- a TTL. After this write, even a server that is out of memory accepts the others.
  local has_old_set = redis.call('PEXPIRE', KEYS[SHARES], ms) == 1
  local is_taken = redis.call('SET', KEYS[LOCK], value or token, value and 'XX' or 'NX', 'PX', ms)
  if not is_taken then return end
  -- Delete any shares left by an earlier group that was released by force, or they would become
  -- valid again.
  if has_old_set then redis.call('DEL', KEYS[SHARES]) end
  add_share(token, ends, nil, ms)
  redis.call('SET', KEYS[LOCK], SHARED, 'PX', ms)
  return ms
end
