-- Commands that arrive after the release of their token.
require 'lib/keys'

-- Returns the refusal if the token has a tombstone, else false. If the queue's key holds another
-- type, there can be no tombstone, so it also returns a refusal, and nothing is granted.
local function refuse_if_late(request, token)
  local tombstone = redis.pcall('ZSCORE', KEYS[QUEUE], '!' .. token)
  if type(tombstone) == 'table' then
    if string.sub(tombstone.err, 1, 9) == 'WRONGTYPE' then return {request, 'fault', 'queue'} end
    -- Any other refusal becomes the error of the script.
    tombstone = redis.call('ZSCORE', KEYS[QUEUE], '!' .. token)
  end
  return tombstone and {request, 'cancelled'}
end
