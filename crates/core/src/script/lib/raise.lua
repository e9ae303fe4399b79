-- Raising TTLs. `lock` and `fence` are indexes of KEYS.

require 'lib/time'

-- Raises the TTL of a lock to at least `ttl`. It writes even if nothing changes, so that the script
-- fails on a replica, and so that a following WAIT has a write to wait for.
local function raise_lock(lock, ttl)
  -- PEXPIRE's option GT would save this read, but a replica with Redis 6 rejects it.
  local has = redis.call('PTTL', KEYS[lock])
  if has < 9007199254740992 then -- beyond 2^53 Lua would round it
    redis.call('PEXPIRE', KEYS[lock], digits(math.max(has, tonumber(ttl))))
  end
end

-- Raises the TTL of a fence key to at least `fence_ttl`. Errors are ignored, since they must not
-- cost the holder its lock.
local function raise_fence(fence, fence_ttl)
  local left = redis.pcall('PTTL', KEYS[fence])
  if type(left) == 'number' and left < tonumber(fence_ttl) then
    redis.pcall('PEXPIRE', KEYS[fence], fence_ttl)
  end
end
