-- Library of the scripts that hand a lock to the next waiter.

local MAX_SERVED = 64
-- Entries examined to find a successor watch: few if the lock passes within the caller's own
-- connection, which may have thousands of waiters and is known to run; else many.
local NEAR_WATCH_CANDIDATES = 16
local FAR_WATCH_CANDIDATES = 4096
local TURN_MS = 300

-- The server's clock, in milliseconds.
local function wall_ms()
  local time = redis.call('TIME')
  return time[1] * 1000 + math.floor(time[2] / 1000)
end

local function parse(member)
  local token, channel, grant_ttl = string.match(member, '^([!-~]+) ([!-~]+) ([1-9]%d*)$')
  if grant_ttl and #grant_ttl < 16 then return token, channel, grant_ttl end
end

local function notify_watch(token, channel, granted, grant_ttl)
  return notify(channel, 'w ' .. token .. ' ' .. grant_ttl .. ' ' .. granted)
end

-- Makes the first live waiter of another connection than `granted` the successor watch, or the last
-- waiter if the first `most` entries have none. If that is the caller, it gets the message, too,
-- since it names the suspect. Returns its token.
local function name_successor_watch(me, granted, grant_ttl, most)
  -- Returns the token of a live waiter, false for a dead entry, and nil for one that cannot watch.
  local function name(member)
    local token, channel = parse(member)
    if channel == granted or member == OTHERS then return nil end
    if not token then return false end
    -- The caller may not be subscribed, but it is alive, since it sent this request.
    return (notify_watch(token, channel, granted, grant_ttl) or token == me) and token
  end
  local left, skipped = most or FAR_WATCH_CANDIDATES, 0
  local from, to = '0', '0' -- as text, which the server need not format
  while left > 0 do
    local page = redis.pcall('ZRANGE', KEYS[3], from, to, 'WITHSCORES')
    if page.err or #page == 0 then return false end
    for i = 1, #page, 2 do
      if tonumber(page[i + 1]) >= TOMBSTONES then return false end
      local named = name(page[i])
      if named then return named end
      if named == false then redis.call('ZREM', KEYS[3], page[i]) else skipped = skipped + 1 end
    end
    left = left - #page / 2
    from, to = skipped, skipped + math.min(left, 64) - 1
  end
  local last = redis.call('ZREVRANGEBYSCORE', KEYS[3], LAST_TICKET, '-inf', 'LIMIT', '0', '2')
  last = last[last[1] == OTHERS and 2 or 1]
  return last and name(last)
end

-- Names the successor watches of a hand-over. A caller that waits is one of them, since it is known
-- to run, while the next waiter may be stopped, too.
local function watch_hand_over(me, own, granted, grant_ttl)
  if own == granted then
    name_successor_watch(me, granted, grant_ttl, NEAR_WATCH_CANDIDATES)
  elseif name_successor_watch(me, granted, grant_ttl) ~= me and me and own then
    notify_watch(me, own, granted, grant_ttl)
  end
end

-- Restores a popped member. Popping the last one deleted the queue, and with it its TTL.
local function put_back(head)
  redis.call('ZADD', KEYS[3], head[2], head[1])
  redis.call('PEXPIRE', KEYS[3], QUEUE_EXTRA_MS)
end

-- Begins or continues the turn of other libraries, which is first in the queue with this score.
-- Returns how long the lock stays free for them (ms), or nil if it need not.
local function turn_of_others(me, score)
  local now, ends = wall_ms(), score
  local seen = redis.call('ZSCORE', KEYS[3], '!' .. OTHERS)
  if score >= FIRST_TICKET then
    if not seen then return end -- the pause after an invitation is over
    if not name_successor_watch(me, '-', digits(TURN_MS)) then
      redis.call('ZREM', KEYS[3], '!' .. OTHERS)
      return
    end
    ends = now + TURN_MS
  elseif score <= now then
    -- No waiter has seen any of them take the lock. Those that come often get their next turn soon,
    -- and after a minute without any they get none.
    local age = now - (tonumber(seen or 0) - TOMBSTONES)
    local pause = math.max(100000, math.min(age * 1000, 2000000))
    if age >= TOMBSTONE_MS then
      redis.call('ZREM', KEYS[3], '!' .. OTHERS)
      pause = 20000000
    end
    local next = wall_us() + pause
    redis.call('ZADD', KEYS[3], digits(math.min(next, TOMBSTONES - 1)), OTHERS)
    return
  end
  put_back({OTHERS, digits(ends)})
  return ends - now
end

-- Hands the lock, which is free or being released, to the next live waiter. Returns 'nobody', 'me',
-- 'waiter', 'others' with the length of their turn, or 'more' after it has removed many dead
-- waiters and more may follow. Each dead entry is removed at once, and a client that is alive
-- restores its own. ZPOPMIN comes before SET, so that a server that is out of memory still hands
-- locks over. `own_entry` is the caller's entry, if it has waited.
local function serve(me, own_entry, suspect, proposal)
  local number, fault
  for _ = 1, MAX_SERVED do
    -- pcall: a foreign value there must not prevent a release.
    local head = redis.pcall('ZPOPMIN', KEYS[3])
    if head.err or #head == 0 then return 'nobody' end
    local member, score = head[1], tonumber(head[2])
    if score >= TOMBSTONES then
      -- Only tombstones remain.
      if score - TOMBSTONES + TOMBSTONE_MS > wall_ms() then
        put_back(head)
        return 'nobody'
      end
    elseif member == OTHERS then
      local left = turn_of_others(me, score)
      if left then return 'others', left end
    else
      local token, channel, grant_ttl = parse(member)
      if token and token == me then return 'me' end
      if token and channel ~= suspect then
        if not number then number, fault = next_number(proposal) end
        if fault then
          put_back(head)
          return 'nobody'
        end
        if is_heard(channel) then
          -- The waiter relies on the message, so it follows the SET, which the server may refuse.
          set(token, grant_ttl, digits(tonumber(grant_ttl) + 86400000), number)
          if publish(channel, 'g ' .. token .. ' ' .. number) then
            -- A channel of this length may belong to a client of wire format 1.
            if #channel == 23 then publish(channel, 'g ' .. token) end
            watch_hand_over(me, own_entry and string.match(own_entry, ' (%S+)'), channel, grant_ttl)
            return 'waiter'
          end
          redis.call('DEL', KEYS[1])
        end
      end
    end
  end
  return 'more'
end
