-- Reading the value at a key, which any program may have written. `key` is an index of KEYS.

-- Returns the first 256 bytes of the string at a key, false if the key is missing, or the server's
-- error. A whole value could have 512 MiB. Every token is shorter than 256 bytes, so a truncated
-- value never equals one. The offsets are passed as text, since a server takes longer to format
-- numbers than to find the key.
local function beginning(key)
  local value = redis.pcall('GETRANGE', KEYS[key], '0', '255')
  if value ~= '' then return value end
  local there = redis.pcall('EXISTS', KEYS[key])
  return there == 1 and value or there ~= 0 and there
end

-- Returns the beginning of the string at a key, or false if the key is missing. For a value of
-- another type, it returns nil and the name of the type.
local function read(key)
  local value = beginning(key)
  if type(value) ~= 'table' then return value end
  if string.sub(tostring(value.err), 1, 9) == 'WRONGTYPE' then
    return nil, redis.call('TYPE', KEYS[key]).ok
  end
  -- For any other error, repeat the commands without pcall, so that the script fails with it.
  redis.call('GETRANGE', KEYS[key], 0, 255)
  return redis.call('EXISTS', KEYS[key]) == 1 and ''
end
