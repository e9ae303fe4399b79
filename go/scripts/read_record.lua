local function clock_digits()
local time = redis.call('TIME')
local micros = time[2] .. ''
if #micros < 6 then return time[1] .. string.sub('00000', #micros) .. micros end
return time[1] .. micros
end
local function refusal_of(reply)
return type(reply) == 'table'
and string.find(tostring(reply.err), '^[@_%l%d: ]*%-?READONLY') and reply
end
local function not_primary(key)
return refusal_of(redis.pcall('ZREMRANGEBYRANK', KEYS[key], '1', '0'))
end
local record = redis.pcall('GETRANGE', KEYS[2], '0', '1023') or ''
local refusal = not_primary(2)
if refusal then return refusal end
if type(record) == 'table' then
if string.sub(tostring(record.err), 1, 9) ~= 'WRONGTYPE' then return record end
record = 'other'
end
return {ARGV[1], clock_digits(), record}
