-- Removing the waiters of a suspect connection: one that has let a grant expire, or has not
-- answered a liveness check. See lib/watch and lib/question.
require 'lib/watch'

-- Removes all waiters of the channel `suspect`, so that a frozen process delays the queue only
-- once. Each is told to ask again, so if the process does run, they rejoin at their old positions
-- with their tickets. `me` is the caller's token, whose entry stays.
local function remove_suspect(suspect, me)
  if not suspect or suspect == NOBODY or suspect == NO_SUSPECT then return end
  local members = redis.pcall('ZRANGE', KEYS[QUEUE], '0', FAR_WATCH_CANDIDATES - 1)
  for i = 1, #members do
    local token, channel = parse_entry(members[i])
    if channel == suspect and token ~= me then
      redis.pcall('ZREM', KEYS[QUEUE], members[i])
      notify_watch(token, channel, NO_SUSPECT, '1')
    end
  end
end
