-- The condition for the fast paths of a group: it is quiet if it has no queue, and none of its
-- shares has ended. Then nobody is to be admitted or removed, so lib/group has nothing to do.
require 'lib/share_set'

-- Returns the two shares that end first, each followed by its score, or nil unless the group is
-- quiet. It uses pcall, so that a refused command leads to the general path.
local function quiet_group(now_ms)
  if redis.pcall('EXISTS', KEYS[QUEUE]) ~= 0 then return end
  local first =
    redis.pcall('ZRANGEBYSCORE', KEYS[SHARES], '2e10', '+inf', 'WITHSCORES', 'LIMIT', '0', '2')
  if first[1] and tonumber(first[2]) >= score_after(now_ms, 0) then return first end
end
