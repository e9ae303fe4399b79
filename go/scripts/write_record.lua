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
local function refusal_of(reply)
return type(reply) == 'table'
and string.find(tostring(reply.err), '^[@_%l%d: ]*%-?READONLY') and reply
end
local function not_primary(key)
return refusal_of(redis.pcall('ZREMRANGEBYRANK', KEYS[key], '1', '0'))
end
local request, token, record = ARGV[1], ARGV[2], ARGV[3]
local value, other_type = read(1)
if value == token then
redis.call('PEXPIRE', KEYS[2], ARGV[4])
redis.call('SET', KEYS[2], record, 'PX', ARGV[4])
redis.call('SET', KEYS[3], ARGV[6] or record, 'PX', ARGV[5])
return {request, 'written'}
end
local refusal = not_primary(2)
if refusal then return refusal end
if other_type then return {request, 'type', other_type} end
if value then return {request, 'held', value} end
return {request, 'gone'}
