-- Library for several servers that vote: may this server have lost locks? After those of its op,
-- the request has the keys of the receipt and of the marker, and five arguments, which are removed
-- here so that the op does not see them. The receipt says how many bytes a former replica had
-- received when its marker got its id.
local marker, last = #KEYS, #ARGV
local receipt = marker - 1
local span, client_ms = tonumber(ARGV[last - 4]), tonumber(ARGV[last - 3])
local database, is_durable, mode = tonumber(ARGV[last - 2]), ARGV[last - 1] == '1', ARGV[last]
for i = last, last - 4, -1 do ARGV[i] = nil end

local function whole(digits)
  local number = #digits <= 16 and tonumber(digits)
  return number and number < 9007199254740992 and number
end

-- Whether the server may vote: a word, and how many milliseconds it remains closed.
local function eligibility()
  local text = redis.pcall('GET', KEYS[marker])
  if type(text) == 'table' then return 'unusable', '' end
  local info = redis.pcall('INFO', 'replication')
  if type(info) ~= 'string' then return 'hidden', '' end
  if text and mode ~= 'open' then
    -- Usually the first check is enough. To parse the rest would double the time.
    local db, id, open = string.match(text, '^(%d+) (%x+) (%d+) ')
    if id and string.find(info, 'master_replid:' .. id .. '\r', 1, true) and whole(db) == database
      and span <= (whole(open) or -1) then
      return 'eligible', ''
    end
  end
  local id = string.match(info, 'master_replid:(%x+)')
  if not id then return 'hidden', '' end
  local db, replid, open, longest, floor, cause, run, since, client_since
  if text then
    db, replid, open, longest, floor, cause, run, since, client_since = string.match(
      text, '^(%d+) (%x+) (%d+) (%d+) (%d+) (%l+) (%x+) (%d+) (%d+)$')
    if cause == 'new' or cause == 'changed' then
      db, open, longest, floor = whole(db), whole(open), whole(longest), whole(floor)
      since, client_since = whole(since), whole(client_since)
    end
  end
  local is_sound = (cause == 'new' or cause == 'changed') and db and open and longest and floor
    and since and client_since
  local is_known = is_sound and db == database and replid == id
  local time = redis.call('TIME')
  local now = time[1] * 1000 + math.floor(time[2] / 1000)
  local new_receipt
  if not is_known then
    local own = string.match(redis.call('INFO', 'server'), 'run_id:(%x+)') or '0'
    local second = string.match(info, 'master_replid2:(%x+)')
    local has_second = second ~= string.rep('0', 40)
    -- Redis 6 does not count what it receives as a replica.
    local received = string.match(redis.call('INFO', 'stats'), 'total_net_repl_input_bytes:(%d+)')
    local has_received = received and received ~= '0'
    local is_kept = is_sound and db == database
    if is_kept and run == own then
      -- A backup or an expired backlog changes only the id. The second id shows a promotion even
      -- after CONFIG RESETSTAT; it is the marker's own if the server never reached its primary.
      local has_followed = has_second and second ~= replid
      is_kept = not has_followed and (received == '0'
        or has_received and redis.pcall('GET', KEYS[receipt]) == replid .. ' ' .. received)
    elseif is_kept then
      -- The marker of another run is from before a restart, or has come from a primary.
      is_kept = is_durable and not has_second and not has_received
    end
    if not is_kept then
      cause, open, longest = text and 'changed' or 'new', 0, is_sound and longest or 0
      floor, since, client_since = longest, now, client_ms
    end
    replid, run = id, own
    new_receipt = has_received and id .. ' ' .. received
  end
  local opens = false
  if mode == 'open' and span == 0 then
    -- An operator declares that no forgotten lock is held any more.
    longest = 0
    opens = open < 9007199254740991
  elseif mode == 'open' then
    longest = math.max(longest, span)
    opens = cause == 'new' and open < span
  end
  local word, left = 'eligible', ''
  if opens then
    word, open = 'opened', 9007199254740991
  elseif span > open then
    -- Enough time must have passed by both clocks. No client waits longer than that after its own
    -- first request, whatever the clocks showed before.
    local needed = math.max(span, floor)
    since, client_since = math.min(since, now), math.min(client_since, client_ms)
    local passed = math.min(now - since, client_ms - client_since)
    if passed >= needed then
      open = needed
    else
      word, left = cause, string.format('%.0f', needed - passed)
    end
  end
  local written = string.format('%.0f %s %.0f %.0f %.0f %s %s %.0f %.0f', database, replid, open,
    longest, floor, cause, run, since, client_since)
  if mode ~= 'peek' and written ~= text then
    -- A server that is out of memory refuses the write, but must still renew leases: the next
    -- request decides again, and a closed server stays closed. Only an operator is told.
    if mode == 'open' then
      redis.call('SET', KEYS[marker], written)
    else
      redis.pcall('SET', KEYS[marker], written)
    end
    if new_receipt then redis.pcall('SET', KEYS[receipt], new_receipt) end
  end
  return word, left
end
