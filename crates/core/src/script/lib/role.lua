-- Checks the role of a server that the client does not know yet. The first scripts of a connection
-- are pipelined behind HELLO. A replica with `replica-read-only no` would carry them out, and keep
-- their keys, since the client sends a replica no undo.

-- The refusal if this server is a replica, else nil. It is also nil if the user may not call INFO,
-- which the script asks first so that the server logs no denied command.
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
