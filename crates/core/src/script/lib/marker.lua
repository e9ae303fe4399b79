-- The marker of a server in a quorum: may this server have lost locks?
--
-- The marker is "DATABASE REPLID OPEN LONGEST FLOOR CAUSE RUN SINCE CLIENT_SINCE"; the module
-- `marker` of this crate explains the fields and the rule. The receipt says how many bytes a former
-- replica had received when its marker got its id. `marker` and `receipt` are indexes of KEYS.

local OPEN_FOR_ALL = 9007199254740991

local function whole(digits)
  local number = #digits <= 16 and tonumber(digits)
  return number and number < 9007199254740992 and number
end

-- Whether the marker has the server's replication id and database, and is open for the caller's
-- span. This is the usual case.
local function is_open(text, info, check)
  local db, id, open = string.match(text, '^(%d+) (%x+) (%d+) ')
  return id and string.find(info, 'master_replid:' .. id .. '\r', 1, true)
    and whole(db) == check.database and check.span <= (whole(open) or -1)
end

-- The fields of a marker, or nil for any other text.
local function parse_marker(text)
  local db, replid, open, longest, floor, cause, run, since, client_since = string.match(
    text, '^(%d+) (%x+) (%d+) (%d+) (%d+) (%l+) (%x+) (%d+) (%d+)$')
  if cause ~= 'new' and cause ~= 'changed' then return end
  local m = {
    db = whole(db),
    replid = replid,
    open = whole(open),
    longest = whole(longest),
    floor = whole(floor),
    cause = cause,
    run = run,
    since = whole(since),
    client_since = whole(client_since),
  }
  if m.db and m.open and m.longest and m.floor and m.since and m.client_since then return m end
end

-- Whether a server has kept its data, although its replication id is not the one in the marker `m`.
local function has_kept_data(m, server, receipt, check)
  if not m or m.db ~= check.database then return false end
  local has_second = server.second ~= string.rep('0', 40)
  if m.run ~= server.run then
    -- Another run_id means that the server has restarted, or has replicated the marker from a
    -- primary. Trust its data only if it is durable and was never a replica.
    return check.is_durable and not has_second and not server.has_received
  end
  -- The server has not restarted, so it has kept its data unless it has been a replica. A backup or
  -- an expired backlog changes only master_replid. A promotion sets master_replid2, which survives
  -- CONFIG RESETSTAT; it equals the marker's id if the server never reached its primary.
  if has_second and server.second ~= m.replid then return false end
  return server.received == '0' or server.has_received
    and redis.pcall('GET', KEYS[receipt]) == m.replid .. ' ' .. server.received
end

-- Returns the marker for a server with a new replication id, and its receipt if it needs one.
local function marker_for(id, info, m, had_text, receipt, check, now)
  -- The bytes received as a replica. This is nil on Redis 6, which does not count them.
  local received = string.match(redis.call('INFO', 'stats'), 'total_net_repl_input_bytes:(%d+)')
  local server = {
    run = string.match(redis.call('INFO', 'server'), 'run_id:(%x+)') or '0',
    second = string.match(info, 'master_replid2:(%x+)'),
    received = received,
    has_received = received and received ~= '0',
  }
  if not has_kept_data(m, server, receipt, check) then
    local longest = m and m.longest or 0
    m = {open = 0, longest = longest, floor = longest, since = now, client_since = check.client_ms}
    m.cause = had_text and 'changed' or 'new'
  end
  m.db, m.replid, m.run = check.database, id, server.run
  return m, server.has_received and id .. ' ' .. received
end

-- Records the span that an operator declares. Returns whether the declaration opens the server.
local function declare(m, span)
  if span == 0 then
    -- With a span of 0, the operator declares that no forgotten lock is held any more.
    m.longest = 0
    return m.open < OPEN_FOR_ALL
  end
  m.longest = math.max(m.longest, span)
  return m.cause == 'new' and m.open < span
end

-- Decides whether the marker is open for the caller's span, and updates `m`. Returns the verdict
-- ('eligible', 'opened', or the cause of the closure), and how many milliseconds it remains closed.
local function judge(m, check, now)
  if check.mode == 'open' and declare(m, check.span) then
    m.open = OPEN_FOR_ALL
    return 'opened', ''
  end
  if check.span <= m.open then return 'eligible', '' end
  -- The server opens once `needed` has passed by both its clock and the client's. If a clock was
  -- set back to before the closing, restart its wait now, so that no client waits longer than
  -- `needed` after its first request.
  local needed = math.max(check.span, m.floor)
  m.since = math.min(m.since, now)
  m.client_since = math.min(m.client_since, check.client_ms)
  local passed = math.min(now - m.since, check.client_ms - m.client_since)
  if passed < needed then return m.cause, string.format('%.0f', needed - passed) end
  m.open = needed
  return 'eligible', ''
end

-- Checks and updates the marker. Returns a word that says whether the server's grants count as
-- votes, and how many milliseconds it remains closed.
local function eligibility(marker, receipt, check)
  local text = redis.pcall('GET', KEYS[marker])
  if type(text) == 'table' then return 'unusable', '' end
  local info = redis.pcall('INFO', 'replication')
  if type(info) ~= 'string' then return 'hidden', '' end
  if text and check.mode ~= 'open' and is_open(text, info, check) then return 'eligible', '' end

  local id = string.match(info, 'master_replid:(%x+)')
  if not id then return 'hidden', '' end
  local time = redis.call('TIME')
  local now = time[1] * 1000 + math.floor(time[2] / 1000)
  local m = text and parse_marker(text)
  local new_receipt
  if not m or m.db ~= check.database or m.replid ~= id then
    m, new_receipt = marker_for(id, info, m, text, receipt, check, now)
  end
  local word, left = judge(m, check, now)

  local written = string.format('%.0f %s %.0f %.0f %.0f %s %s %.0f %.0f', m.db, m.replid, m.open,
    m.longest, m.floor, m.cause, m.run, m.since, m.client_since)
  if check.mode ~= 'peek' and written ~= text then
    -- Ignore a failed write, except for an operator's request: a server that is out of memory must
    -- still renew leases. That is safe, since the next request decides again, and a closed server
    -- stays closed.
    if check.mode == 'open' then
      redis.call('SET', KEYS[marker], written)
    else
      redis.pcall('SET', KEYS[marker], written)
    end
    if new_receipt then redis.pcall('SET', KEYS[receipt], new_receipt) end
  end
  return word, left
end
