-- Checks the user's permissions to renew and release a lease. A connection's first script that
-- begins a lease does this; otherwise a missing permission would appear only after the work has
-- begun.
require 'lib/keys'

-- Returns why one of these commands would be refused, or nil. `...` are sample arguments, since
-- Redis 8 also checks their number.
local function missing(commands, ...)
  for command in string.gmatch(commands, '%a+') do
    -- Use pcall, since the check raises an error for a command that the server lacks, as after
    -- rename-command.
    local exists, is_permitted = pcall(redis.acl_check_cmd, command, ...)
    if not exists then
      return "ERR unknown command '" .. command .. "'"
    elseif not is_permitted then
      return "NOPERM this user has no permissions to run the '" .. command .. "' command"
    end
  end
end

-- The error for a missing permission, or nil. Servers before Redis 7 cannot check that.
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
