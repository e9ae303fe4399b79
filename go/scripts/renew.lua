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
