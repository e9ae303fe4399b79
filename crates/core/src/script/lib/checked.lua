-- Library of the scripts that check the marker. It follows the op, and adds two fields to each
-- reply, a word and milliseconds:
-- 'eligible', 'opened', 'new' | 'changed' (closed, ms left), 'hidden' or 'unusable' (closed)
local word, left = eligibility()
-- Hidden from the op.
KEYS[marker] = nil
KEYS[receipt] = nil
local reply = op()
-- The short reply of a grant has no room for them.
if type(reply) == 'string' then reply = {ARGV[1], 'granted', string.match(reply, ' (.*)')} end
if reply.err then return reply end
reply[#reply + 1] = word
reply[#reply + 1] = left
return reply
