-- What Redis 7.0 offers to a script. The server sets `command` and `is_permitted` for each call,
-- and passes `sha1hex` to this chunk.
redis = {REDIS_VERSION_NUM = 0x070000}

function redis.pcall(...)
  return command(...)
end

function redis.call(...)
  local reply = command(...)
  if type(reply) == 'table' and reply.err then error(reply) end
  return reply
end

function redis.error_reply(words)
  return {err = words}
end

redis.sha1hex = ...

function redis.acl_check_cmd(name)
  local answer = is_permitted(name)
  if answer == nil then error({err = 'ERR Invalid command passed to redis.acl_check_cmd()'}) end
  return answer
end

-- Redis gives a script's own pcall the words of an error, and not its table.
local protected = pcall
local function with_words(has_run, ...)
  local problem = ...
  if not has_run and type(problem) == 'table' and problem.err then return false, problem.err end
  return has_run, ...
end

function pcall(...)
  return with_words(protected(...))
end

-- Runs a script, and turns what it raises into an error reply.
return function(script, sha1, keys, arguments)
  KEYS, ARGV = keys, arguments
  local has_run, reply = protected(script)
  if has_run then return reply end
  local words = type(reply) == 'table' and reply.err or 'ERR ' .. tostring(reply)
  return {err = words .. ' script: ' .. sha1 .. ', on @user_script:1.'}
end
