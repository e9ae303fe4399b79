-- Runs a holder's read or commit, if this server has that holder's grant. It is safe for a client
-- to send the same call twice.
--
-- KEYS    the key of each command; each lock and its fence key; for a commit, its receipt.
--         The data comes first, so that a sharding proxy chooses the server that has the data.
-- ARGV    1 the number of locks, 2 the receipt's TTL (ms), or 0 for a read;
--         for each lock, the SHA-1 of its lock token, and its fencing token;
--         for each command, its name, the number of arguments after its key, and those arguments;
--         for a single read, optionally a text that stands for each nil in the reply
-- Replies the command's own reply to a single read, and the list of the replies to several
--         '' to a commit, or the number of the command that failed, a space, and its error
--         These errors say that nothing ran:
--         NOTALLOWED  a command cannot be guarded, is not permitted, or is a read that fails
--         NOTHELD     this server knows the lock, but does not have this grant
--         NOLOCK      this server has no trace of the lock
-- Atomic  because the grant must not end between the check and the commands.
local locks, receipt_ttl = tonumber(ARGV[1]), ARGV[2]
local receipt = receipt_ttl ~= '0' and KEYS[#KEYS]
local command_count = #KEYS - 2 * locks - (receipt and 1 or 0)

local MAX_ARGUMENTS = 7000 -- `unpack` fails at 8000 values

-- The commands that may be guarded, each with the number of its arguments after the key; -N means
-- at least N - 1. All take exactly one key, so none can touch a key outside KEYS. Touching such a
-- key can break a cluster node for all later scripts (Valkey 9.1.0).
local allowed
if receipt then
  allowed = {
    set = -2, setex = 2, psetex = 2, setnx = 1, append = 1, setbit = 2, incr = 0, decr = 0,
    incrby = 1, decrby = 1, incrbyfloat = 1, del = 0, unlink = 0, expire = -2, pexpire = -2,
    expireat = -2, pexpireat = -2, persist = 0, hset = -3, hsetnx = 2, hmset = -3, hdel = -2,
    hincrby = 2, hincrbyfloat = 2, lpush = -2, rpush = -2, lpop = -1, rpop = -1, lrem = 2, lset = 2,
    ltrim = 2, sadd = -2, srem = -2, zadd = -3, zincrby = 2, zrem = -2, zremrangebyrank = 2,
    zremrangebyscore = 2, xadd = -4, xack = -3, xdel = -2, xtrim = -3,
  }
else
  allowed = {
    get = 0, getbit = 1, exists = 0, type = 0, ttl = 0, pttl = 0, hget = 1, hmget = -2, hgetall = 0,
    hexists = 1, hlen = 0, lindex = 1, llen = 0, lrange = 2, scard = 0, sismember = 1, smembers = 0,
    zcard = 0, zcount = 2, zrange = -3, zrangebyscore = -3, zrank = -2, zscore = 1, xlen = 0,
    xrange = -3,
  }
end

local function allowed_names()
  local names = {}
  for name in pairs(allowed) do names[#names + 1] = string.upper(name) end
  table.sort(names)
  return table.concat(names, ', ')
end

-- What follows ':tenure.' or ':tenure:' in the keys that are reserved for locks.
local BESIDE_A_LOCK = {'fence$', 'queue$', 'shares$', 'run%.', 'commit%.'}

local function is_tenures(key)
  for i = 1, locks do
    if key == KEYS[command_count + 2 * i - 1] then return true end
  end
  if not string.find(key, ':tenure', 1, true) then return false end
  for _, pattern in ipairs(BESIDE_A_LOCK) do
    if string.find(key, ':tenure[.:]' .. pattern) then return true end
  end
end

-- Whether the user may run this command. Always true before Redis 7, which cannot check a
-- permission in advance.
local function is_permitted(...)
  if not redis.acl_check_cmd then return true end
  -- Use pcall, since the check raises an error for a command that the server lacks, as after
  -- rename-command.
  local exists, permitted = pcall(redis.acl_check_cmd, ...)
  return exists and permitted
end

-- Why this command must not run, or nil.
local function objection(name, key, count, first)
  local arity = allowed[string.lower(name)]
  if not arity then
    return 'is not among the ' .. (receipt and 'writes' or 'reads') .. ' of one key: ' .. allowed_names()
  elseif count ~= arity and (arity >= 0 or count < -arity - 1) then
    return 'has the wrong number of arguments, or more than one key'
  elseif count > MAX_ARGUMENTS then
    return 'has more than ' .. MAX_ARGUMENTS .. ' arguments; split it into several commands'
  elseif is_tenures(key) then
    return 'names a key of the lock itself; give the data another key'
  elseif not is_permitted(name, key, unpack(ARGV, first, first + count - 1)) then
    return 'is not permitted for this user; add it to the ACL'
  end
end

if not is_permitted('get', KEYS[#KEYS]) or receipt and not is_permitted('set', receipt, '') then
  return redis.error_reply('NOTALLOWED the check needs GET, and a commit SET; add them to the ACL')
end

-- Look for the receipt before checking the grant, since a resent commit may arrive after the lease
-- has ended.
local outcome = receipt and redis.call('GET', receipt)
if outcome then return outcome end

local function not_allowed(number, name, why)
  local shown = string.upper(string.match(name, '^%w*'))
  return redis.error_reply('NOTALLOWED command ' .. number .. ' (' .. shown .. ') ' .. why)
end

local commands, at = {}, 2 * locks + 3
for i = 1, command_count do
  local name, count = ARGV[at], tonumber(ARGV[at + 1])
  local why = objection(name, KEYS[i], count, at + 2)
  if why then return not_allowed(i, name, why) end
  commands[i] = {name, KEYS[i], unpack(ARGV, at + 2, at + 1 + count)}
  at = at + 2 + count
end

for i = 1, locks do
  -- Use pcall, so that a key of another type leads to NOTHELD and not to a script error.
  local token = redis.pcall('GET', KEYS[command_count + 2 * i - 1])
  local fence = redis.pcall('GET', KEYS[command_count + 2 * i])
  if not token and not fence then
    return redis.error_reply('NOLOCK this server has no trace of the lock')
  end
  local has_token = type(token) == 'string' and redis.sha1hex(token) == ARGV[2 * i + 1]
  -- Compare the fencing token too, since one lock token can be granted twice: by two primaries, or
  -- to a late request.
  if not has_token or fence and fence ~= ARGV[2 * i + 2] then
    return redis.error_reply('NOTHELD this server does not have the grant')
  end
end

local function error_of(reply)
  return type(reply) == 'table' and reply.err
end

if not receipt then
  local replies = {}
  for i, command in ipairs(commands) do
    replies[i] = redis.pcall(unpack(command))
    local failure = error_of(replies[i])
    if failure then return not_allowed(i, command[1], 'has failed: ' .. failure) end
  end
  if command_count > 1 then return replies end
  local reply = replies[1]
  -- Replace each nil with the client's placeholder, if it sent one. Kvrocks encodes a script's nil
  -- in RESP2, which can leave a RESP3 client waiting forever.
  local for_nil = ARGV[at]
  if not for_nil then return reply end
  if type(reply) == 'table' then
    for i, value in ipairs(reply) do reply[i] = value or for_nil end
  end
  return reply or for_nil
end

-- Write the receipt first. A server that is out of memory refuses only a script's first write, so
-- it refuses either this one or none.
redis.call('SET', receipt, '', 'PX', receipt_ttl)
for i, command in ipairs(commands) do
  local failure = error_of(redis.pcall(unpack(command)))
  if failure then
    outcome = i .. ' ' .. failure
    redis.call('SET', receipt, outcome, 'PX', receipt_ttl)
    return outcome
  end
end
return ''
