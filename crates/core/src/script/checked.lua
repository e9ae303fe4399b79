-- Runs another script on a server of a quorum, and says in the same atomic step whether its answer
-- counts as a vote.
--
-- KEYS    those of the script, then: receipt, marker
-- ARGV    those of the script, then: span (ms), the client's clock (ms), database, '1' if the server
--         is durable, 'check' | 'peek' | 'open'
-- Replies that of the script, with two more fields, a word and milliseconds: 'eligible', 'opened',
--         'new' | 'changed' (closed, ms left), 'hidden' or 'unusable' (closed)
-- Atomic  because the server could lose its data between the check and the script.
require 'lib/marker'

local own = #ARGV - 5
local word, left = eligibility(#KEYS, #KEYS - 1, {
  span = tonumber(ARGV[own + 1]),
  client_ms = tonumber(ARGV[own + 2]),
  database = tonumber(ARGV[own + 3]),
  is_durable = ARGV[own + 4] == '1',
  mode = ARGV[own + 5],
})

local function script(ARGV)
  require 'the script'
end

local arguments = {}
for i = 1, own do arguments[i] = ARGV[i] end
local reply = script(arguments)
-- The short reply of a grant is one string, so expand it into a table before adding fields.
if type(reply) == 'string' then reply = {ARGV[1], 'granted', string.match(reply, ' (.*)')} end
if reply.err then return reply end
reply[#reply + 1] = word
reply[#reply + 1] = left
return reply
