-- The terms of a share, with which its token ends.
require 'lib/share_set'

-- Returns the permits and the limit of a share's token, and nothing for other tokens.
local function terms(token)
  local permits, limit = string.match(token, '^.*%%p([1-9]%d*)/([1-9]%d*)$')
  if not permits then return end
  permits, limit = tonumber(permits), tonumber(limit)
  if permits <= limit and permits <= MAX_PERMITS and limit < 2 ^ 32 then return permits, limit end
end
