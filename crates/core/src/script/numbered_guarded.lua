-- guarded.lua for requests that share a connection: each reply names its request, and is small
-- enough not to delay the others.
--
-- KEYS    those of guarded.lua
-- ARGV    those of guarded.lua, then the request number, and the limit of the reply (bytes)
-- Replies {request, 'ok', the reply of guarded.lua}, {request, 'error', its error}, or
--         {request, 'large'} if the reply exceeds the limit
-- Atomic  as guarded.lua is.
local size_limit = tonumber(table.remove(ARGV))
local request = table.remove(ARGV)

local function guarded()
  require 'guarded'
end

local FRAMING = 16 -- bytes that each value counts for, beyond its text

local function size_of(value)
  if type(value) == 'string' then return FRAMING + #value end
  local size = FRAMING
  if type(value) == 'table' then
    for i = 1, #value do size = size + size_of(value[i]) end
  end
  return size
end

local reply = guarded()
if type(reply) == 'table' and reply.err then return {request, 'error', reply.err} end
if size_of(reply) > size_limit then return {request, 'large'} end
return {request, 'ok', reply or false}
