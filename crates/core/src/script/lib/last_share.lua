-- Releasing the last share of a group.
require 'lib/group'
require 'lib/serve'

-- A member that keeps the set of shares from becoming empty, since a script cannot use an emptied
-- key while its slot migrates. Its score encodes the largest possible limit of permits, so it keeps
-- no share out.
local PLACEHOLDER = '<'
local PLACEHOLDER_SCORE = '14294967295'

-- Releases the last share, which ends the group unless waiters enter it. Returns who is next. It
-- uses pcall, since no error here may prevent the release.
local function release_last_share(caller)
  if redis.pcall('EXISTS', KEYS[QUEUE]) == 0 then
    redis.call('DEL', KEYS[LOCK], KEYS[SHARES])
    return 'nobody'
  end
  redis.pcall('ZADD', KEYS[SHARES], PLACEHOLDER_SCORE, PLACEHOLDER)
  leave(caller.token)
  local served = admit_next(caller)
  if cover() then
    redis.call('ZREM', KEYS[SHARES], PLACEHOLDER)
    return served
  end
  -- Put the caller's token at the lock's key first. If the hand-over below fails, a repeated
  -- release then finds an ordinary lock, and not an empty group.
  redis.pcall('SET', KEYS[LOCK], caller.token, 'XX', 'KEEPTTL')
  if type(redis.pcall('DEL', KEYS[SHARES])) == 'table' then
    -- DEL was refused. Remove the placeholder now, since a repeated release does not reach this
    -- function.
    redis.call('ZREM', KEYS[SHARES], PLACEHOLDER)
  end
  served = serve(caller, nil, false, true)
  if served ~= 'waiter' then redis.call('DEL', KEYS[LOCK]) end
  return served
end
