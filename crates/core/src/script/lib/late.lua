-- Commands that arrive after the release of their token.
require 'lib/keys'

-- Returns a refusal if the token has a tombstone, else false. It also refuses if the queue's key
-- holds another type: tombstones are kept there, so a late command could not be recognized.
local function refuse_if_late(request, token)
  local tombstone = redis.pcall('ZSCORE', KEYS[QUEUE], '!' .. token)
  if type(tombstone) == 'table' then
    if string.sub(tostring(tombstone.err), 1, 9) == 'WRONGTYPE' then
      return {request, 'fault', 'queue'}
    end
    -- For any other error, repeat the command without pcall, so that the script fails with it.
    tombstone = redis.call('ZSCORE', KEYS[QUEUE], '!' .. token)
  end
  return tombstone and {request, 'cancelled'}
end
