local LOCK, FENCE, QUEUE = 1, 2, 3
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
local MAX_NUMBER = 9007199254740991
local HOUR_S = 3600
local function last_number()
local value, other_type = read(FENCE)
if other_type then return nil, 'type' end
if not value then return false end
local number = string.match(value, '^[1-9]%d*$') and tonumber(value)
if not number or number > MAX_NUMBER then return nil, 'value' end
return number
end
local function last_number_digits()
local last = last_number()
return last and digits(last) or ''
end
local function next_number(proposal)
local last, fault = last_number()
if fault then return nil, fault end
local least = wall_us()
if proposal then
least = math.max(wall_us(-HOUR_S), math.min(tonumber(proposal), wall_us(HOUR_S)))
end
local number = math.max((last or 0) + 1, least)
if number > MAX_NUMBER then return nil, 'exhausted' end
return digits(number)
end
local function number_ttl(number, ttl, retention)
local ahead_ms = math.ceil((number - wall_us()) / 1000)
return math.max(tonumber(ttl), ahead_ms) + retention
end
local function grant(token, ttl, retention, number, was_free)
redis.call('SET', KEYS[FENCE], number, 'PX', digits(number_ttl(number, ttl, retention)))
if was_free then return redis.call('SET', KEYS[LOCK], token, 'NX', 'PX', ttl) end
return redis.call('SET', KEYS[LOCK], token, 'PX', ttl)
end
local FIRST_TICKET = 1e14
local TOMBSTONES = 8e15
local LAST_TICKET = '(8e15'
local TOMBSTONE_MS = 60000
local QUEUE_EXTRA_MS = 90000
local OVERLOAD = '!overload'
local DRAWS = '!overload draws'
local WASTED = '!overload wasted'
local OTHERS = '00000000000000000000000000000000@clients%20of%20other%20libraries'
local SHARES = 4
local SHARED = '00000000000000000000000000000000@shared'
local LIMITS, ENDS = 1e10, 2e10
local MAX_PERMITS = 100
local MAX_SHARE_MS = 4e15
local function score_after(now_ms, ttl)
return ENDS + now_ms + (ttl < MAX_SHARE_MS and ttl or MAX_SHARE_MS)
end
local function terms(token)
local permits, limit = string.match(token, '^.*%%p([1-9]%d*)/([1-9]%d*)$')
if not permits then return end
permits, limit = tonumber(permits), tonumber(limit)
if permits <= limit and permits <= MAX_PERMITS and limit < 2 ^ 32 then return permits, limit end
end
local function without_terms(token)
return terms(token) and string.match(token, '^(.*)%%p')
end
local function end_score(ttl)
return score_after(wall_ms(), tonumber(ttl))
end
local function permits_in_use()
return redis.call('ZCOUNT', KEYS[SHARES], '0', '(1e10')
end
local function ended_shares(most)
local now = '(' .. digits(end_score(0))
return redis.call('ZRANGEBYSCORE', KEYS[SHARES], '2e10', now, 'LIMIT', '0', most)
end
local function live_shares(most)
local now = digits(end_score(0))
return redis.call('ZRANGEBYSCORE', KEYS[SHARES], now, '+inf', 'WITHSCORES', 'LIMIT', '0', most)
end
local request, most = ARGV[1], ARGV[2]
local function source()
local refusal = redis.pcall('ZREMRANGEBYRANK', KEYS[QUEUE], 1, 0)
if type(refusal) ~= 'table' then return 'primary' end
local word = string.match(tostring(refusal.err), '^[@_%l%d: ]*%-?(%u+)')
if word == 'READONLY' then return 'replica', refusal end
if word == 'ERR' or word == 'NOPERM' or word == 'T' then return 'unverified', refusal end
return 'primary'
end
local function permits_between(min, max)
local sum = 0
for _, token in ipairs(redis.call('ZRANGEBYSCORE', KEYS[SHARES], min, max)) do
local permits = terms(token)
sum = sum + (permits or 0)
end
return sum
end
local function count_shares()
local now = digits(end_score(0))
local live = redis.call('ZCOUNT', KEYS[SHARES], now, '+inf')
local ended = redis.call('ZCOUNT', KEYS[SHARES], '2e10', '(' .. now)
local slots = permits_in_use()
if slots == live + ended then return live, live end
if live < ended then return live, permits_between(now, '+inf') end
return live, math.max(slots - permits_between('2e10', '(' .. now), 0)
end
local from, refusal = source()
if refusal and ARGV[3] ~= '1' then return refusal end
local number = last_number_digits()
local _, fault = next_number()
local waiting = redis.pcall('ZCOUNT', KEYS[QUEUE], '-inf', LAST_TICKET)
local waiters = {}
if type(waiting) == 'number' then
local limit = digits(most + 1)
local found =
redis.call('ZRANGEBYSCORE', KEYS[QUEUE], '-inf', LAST_TICKET, 'WITHSCORES', 'LIMIT', 0, limit)
local has_draws = #found > 0 and redis.call('ZSCORE', KEYS[QUEUE], DRAWS)
for i = 1, #found, 2 do
if found[i] ~= OTHERS and #waiters < 2 * most then
waiters[#waiters + 1] = string.sub(found[i], 1, 256)
local ticket = digits(math.max(0, tonumber(found[i + 1])))
waiters[#waiters + 1] = has_draws and ticket % 1000 == 0 and '-' .. ticket or ticket
end
end
local turn = redis.call('ZSCORE', KEYS[QUEUE], OTHERS)
if turn and tonumber(turn) < TOMBSTONES then waiting = waiting - 1 end
elseif string.sub(tostring(waiting.err), 1, 9) == 'WRONGTYPE' then
waiting, fault = 0, 'queue'
else
return waiting
end
local reply = {request, clock_digits(), from, number, fault or '', waiting, waiters}
local value, other_type = read(LOCK)
if not value and not other_type then
reply[8] = 'free'
else
reply[8], reply[9] = other_type and 'type' or 'held', other_type or value
reply[10] = redis.call('PTTL', KEYS[LOCK])
end
if value == SHARED then
local holders = live_shares(most)
for i = 2, #holders, 2 do holders[i] = holders[i] - end_score(0) end
reply[11], reply[12] = count_shares()
reply[13] = holders
end
return reply
