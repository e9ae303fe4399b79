-- Whether this server is a primary.

-- Returns `reply` if it is a READONLY error, which says that the server is not a primary; else a
-- false value. Redis 6 begins the error with '@user_script: 7: -'.
local function refusal_of(reply)
  return type(reply) == 'table'
    and string.find(tostring(reply.err), '^[@_%l%d: ]*%-?READONLY') and reply
end

-- Returns the server's READONLY error if it is not a primary, else false. A replica runs read-only
-- scripts without complaint, but must not report a lock as free. So this tries a write that changes
-- nothing, on one of the lock's keys.
local function not_primary(key)
  return refusal_of(redis.pcall('ZREMRANGEBYRANK', KEYS[key], '1', '0'))
end
