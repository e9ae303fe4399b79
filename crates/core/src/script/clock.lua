-- Returns the server's clock.
--
-- KEYS    1 any: some proxies refuse scripts without a key
-- ARGV    1 request number
-- Replies {request, clock (us)}
-- Atomic  because it is one command. It is a script, since the reply must begin with the request
--         number. A replica may run it.
require 'lib/clock'

return {ARGV[1], clock_digits()}
