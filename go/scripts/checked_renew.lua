local OPEN_FOR_ALL = 9007199254740991
local function whole(digits)
local number = #digits <= 16 and tonumber(digits)
return number and number < 9007199254740992 and number
end
local function is_open(text, info, check)
local db, id, open = string.match(text, '^(%d+) (%x+) (%d+) ')
return id and string.find(info, 'master_replid:' .. id .. '\r', 1, true)
and whole(db) == check.database and check.span <= (whole(open) or -1)
end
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
local function has_kept_data(m, server, receipt, check)
if not m or m.db ~= check.database then return false end
local has_second = server.second ~= string.rep('0', 40)
if m.run ~= server.run then
return check.is_durable and not has_second and not server.has_received
end
if has_second and server.second ~= m.replid then return false end
return server.received == '0' or server.has_received
and redis.pcall('GET', KEYS[receipt]) == m.replid .. ' ' .. server.received
end
local function marker_for(id, info, m, had_text, receipt, check, now)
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
local function declare(m, span)
if span == 0 then
m.longest = 0
return m.open < OPEN_FOR_ALL
end
m.longest = math.max(m.longest, span)
return m.cause == 'new' and m.open < span
end
local function judge(m, check, now)
if check.mode == 'open' and declare(m, check.span) then
m.open = OPEN_FOR_ALL
return 'opened', ''
end
if check.span <= m.open then return 'eligible', '' end
local needed = math.max(check.span, m.floor)
m.since = math.min(m.since, now)
m.client_since = math.min(m.client_since, check.client_ms)
local passed = math.min(now - m.since, check.client_ms - m.client_since)
if passed < needed then return m.cause, string.format('%.0f', needed - passed) end
m.open = needed
return 'eligible', ''
end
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
if check.mode == 'open' then
redis.call('SET', KEYS[marker], written)
else
redis.pcall('SET', KEYS[marker], written)
end
if new_receipt then redis.pcall('SET', KEYS[receipt], new_receipt) end
end
return word, left
end
local own = #ARGV - 5
local word, left = eligibility(#KEYS, #KEYS - 1, {
span = tonumber(ARGV[own + 1]),
client_ms = tonumber(ARGV[own + 2]),
database = tonumber(ARGV[own + 3]),
is_durable = ARGV[own + 4] == '1',
mode = ARGV[own + 5],
})
local function script(ARGV)
local function beginning(key)
local value = redis.pcall('GETRANGE', KEYS[key], '0', '255')
if value ~= '' then return value end
local there = redis.pcall('EXISTS', KEYS[key])
return there == 1 and value or there ~= 0 and there
end
local function read(key)
local value = beginning(key)
if type(value) ~= 'table' then return value end
if string.sub(tostring(value.err), 1, 9) == 'WRONGTYPE' then
return nil, redis.call('TYPE', KEYS[key]).ok
end
redis.call('GETRANGE', KEYS[key], 0, 255)
return redis.call('EXISTS', KEYS[key]) == 1 and ''
end
local function clock_digits()
local time = redis.call('TIME')
local micros = time[2] .. ''
if #micros < 6 then return time[1] .. string.sub('00000', #micros) .. micros end
return time[1] .. micros
end
local time_s, time_us
local function seconds_and_micros()
if not time_s then
local time = redis.call('TIME')
time_s, time_us = tonumber(time[1]), tonumber(time[2])
end
return time_s, time_us
end
local function wall_ms()
local seconds, micros = seconds_and_micros()
return seconds * 1000 + math.floor(micros / 1000)
end
local function digits(number)
number = number + 0
if number % 1 ~= 0 or number < 0 or number >= 1e15 then return string.format('%.0f', number) end
if number < 1e9 then return string.format('%d', number) end
local low = number % 1e9
return string.format('%d%09d', (number - low) / 1e9, low)
end
local function is_ttl(ttl)
return string.match(ttl, '^[1-9]%d*$') ~= nil
end
local function wall_us(ahead)
local seconds, micros = seconds_and_micros()
return (seconds + (ahead or 0)) * 1000000 + micros
end
local function raise_lock(lock, ttl)
local has = redis.call('PTTL', KEYS[lock])
if has < 9007199254740992 then
redis.call('PEXPIRE', KEYS[lock], digits(math.max(has, tonumber(ttl))))
end
end
local function raise_fence(fence, fence_ttl)
local left = redis.pcall('PTTL', KEYS[fence])
if type(left) == 'number' and left < tonumber(fence_ttl) then
redis.pcall('PEXPIRE', KEYS[fence], fence_ttl)
end
end
local function refusal_of(reply)
return type(reply) == 'table'
and string.find(tostring(reply.err), '^[@_%l%d: ]*%-?READONLY') and reply
end
local function not_primary(key)
return refusal_of(redis.pcall('ZREMRANGEBYRANK', KEYS[key], '1', '0'))
end
local function failure(lock)
local value = beginning(lock)
if not value then return {'gone'} end
if type(value) == 'string' then return {'held', value} end
if string.sub(tostring(value.err), 1, 9) ~= 'WRONGTYPE' then return {'error', value.err} end
return {'type', redis.call('TYPE', KEYS[lock]).ok}
end
local failures, leases, lock, group = {}, 0, 1, 2
while ARGV[group] do
local last, ttl, fence_ttl = group + 2 + ARGV[group], ARGV[group + 1], ARGV[group + 2]
local is_valid = is_ttl(ttl)
for token = group + 3, last do
leases = leases + 1
if not is_valid then
failures[leases] = {'error', 'ERR bad TTL'}
elseif redis.pcall('GETRANGE', KEYS[lock], '0', '255') == ARGV[token] then
raise_lock(lock, ttl)
if fence_ttl ~= '' then raise_fence(lock + 1, fence_ttl) end
else
failures[leases] = failure(lock)
end
lock = lock + (fence_ttl == '' and 1 or 2)
end
group = last + 1
end
if not next(failures) then return {ARGV[1], 'renewed'} end
local replies = {ARGV[1]}
for i = 1, leases do replies[i + 1] = failures[i] or {'renewed'} end
return not_primary(1) or replies
end
local arguments = {}
for i = 1, own do arguments[i] = ARGV[i] end
local reply = script(arguments)
if type(reply) == 'string' then reply = {ARGV[1], 'granted', string.match(reply, ' (.*)')} end
if reply.err then return reply end
reply[#reply + 1] = word
reply[#reply + 1] = left
return reply
