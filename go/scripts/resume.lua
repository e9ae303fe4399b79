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
local function keep(caller)
local last, fault = last_number()
if fault then return {caller.request, 'fault', fault} end
if last then
raise_lock(LOCK, caller.ttl)
raise_fence(FENCE, digits(caller.ttl + caller.retention))
return {caller.request, 'granted', digits(last)}
end
local number, exhausted = next_number(caller.proposal)
if exhausted then return {caller.request, 'fault', exhausted} end
local ttl = math.max(redis.call('PTTL', KEYS[LOCK]), tonumber(caller.ttl))
grant(caller.token, digits(ttl), caller.retention, number)
return {caller.request, 'granted', number}
end
local function refusal_of(reply)
return type(reply) == 'table'
and string.find(tostring(reply.err), '^[@_%l%d: ]*%-?READONLY') and reply
end
local function not_primary(key)
return refusal_of(redis.pcall('ZREMRANGEBYRANK', KEYS[key], '1', '0'))
end
local function missing(commands, ...)
for command in string.gmatch(commands, '%a+') do
local exists, is_permitted = pcall(redis.acl_check_cmd, command, ...)
if not exists then
return "ERR unknown command '" .. command .. "'"
elseif not is_permitted then
return "NOPERM this user has no permissions to run the '" .. command .. "' command"
end
end
end
local function missing_rights(is_share)
if not redis.acl_check_cmd then return end
local reason = missing('time')
or missing('get type pttl del exists zpopmin', KEYS[QUEUE])
or missing('set pexpire zrem zrank zscore', KEYS[QUEUE], '0')
or missing('getrange zadd zrange zrevrangebyscore', KEYS[QUEUE], '0', '0')
or missing('zremrangebyrank zremrangebyscore', KEYS[QUEUE], '0', '0')
or is_share and missing('zcount zrangebyscore', KEYS[QUEUE], '0', '0')
return reason and redis.error_reply(reason .. ', which a lock needs later')
end
local request, token, ttl, retention = ARGV[1], ARGV[2], ARGV[3], ARGV[4]
local unpermitted = ARGV[5] == 'prove' and missing_rights()
if unpermitted then return unpermitted end
if not is_ttl(ttl) then return redis.error_reply('ERR bad TTL') end
local value, other_type = read(LOCK)
if value == token then
return keep({request = request, token = token, ttl = ttl, retention = retention})
end
local refusal = not_primary(QUEUE)
if refusal then return refusal end
if other_type then return {request, 'type', other_type, redis.call('PTTL', KEYS[LOCK])} end
if value then return {request, 'held', value, redis.call('PTTL', KEYS[LOCK])} end
return {request, 'free'}
