-- Checks that a new connection's server is not a replica. The first scripts are pipelined behind
-- HELLO, before the client knows the role. A replica with `replica-read-only no` would run them and
-- keep their keys, since the client sends no undo to a replica.

-- Returns an error if this server is a replica, else nil. It also returns nil if the user may not
-- call INFO. That permission is checked first, so that the server logs no denied command.
local function replica_refusal()
  if redis.acl_check_cmd then
    local exists, is_permitted = pcall(redis.acl_check_cmd, 'info', 'replication')
    if not exists or not is_permitted then return end
  end
  local info = redis.pcall('INFO', 'replication')
  if type(info) == 'string' and string.find(info, 'role:slave', 1, true) then
    return redis.error_reply('READONLY a replica grants no lock')
  end
end
