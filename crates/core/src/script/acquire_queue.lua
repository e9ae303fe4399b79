-- Acquire, fourth part: the lock is free, but other waiters may precede the caller. A server that
-- is out of memory accepts the SET after a ZPOPMIN.
local next, turn = serve(token, entry, suspect, proposal)
if next == 'nobody' or next == 'me' then
  set(token, ttl, fence_ttl, number)
  return answer({request, 'granted', number})
end
if next == 'more' then
  if place then redis.call('PEXPIRE', KEYS[3], QUEUE_EXTRA_MS) end
  return answer({request, 'more'})
end
if next == 'others' then return held(OTHERS, place, turn) end
return held(redis.call('GET', KEYS[1]), place)
