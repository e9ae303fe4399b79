-- Library of the scripts that hand a lock to the next waiter.

local MAX_SERVED = 64
local MAX_WATCH_CANDIDATES = 16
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

-- Makes the next live waiter of another connection the successor watch of the served one. If that
-- is the caller, it gets the message, too, since it names the suspect. Returns whether there is
-- one.
local function name_successor_watch(me, granted, grant_ttl)
  local index = '0' -- as text, which the server need not format
  for _ = 1, MAX_WATCH_CANDIDATES do
    local entry = redis.pcall('ZRANGE', KEYS[3], index, index, 'WITHSCORES')
    if entry.err or #entry == 0 or tonumber(entry[2]) >= TOMBSTONES then return false end
    local token, channel = parse(entry[1])
    if channel == granted or entry[1] == OTHERS then
      index = index + 1
    elseif token and notify(channel, 'w ' .. token .. ' ' .. grant_ttl .. ' ' .. granted) then
      return true
    elseif token and token == me then
      return true -- not subscribed, but alive, since it sent this request
    else
      redis.call('ZREM', KEYS[3], entry[1])
    end
  end
  return false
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
-- restores its own. ZPOPMIN comes before SET, so
-- that a server that is out of memory still hands locks over.
local function serve(me, suspect, proposal)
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
            name_successor_watch(me, channel, grant_ttl)
            return 'waiter'
          end
          redis.call('DEL', KEYS[1])
        end
      end
    end
  end
  return 'more'
end
