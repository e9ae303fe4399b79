-- Writes to the receipt of a commit, so that a WAIT behind this script also covers the commit.
--
-- KEYS    1 receipt
-- ARGV    1 request number, 2 TTL (ms)
-- Replies {request, 'renewed'}
--         {request, 'gone'}
-- Atomic  because it is one write.
if redis.call('PEXPIRE', KEYS[1], ARGV[2]) == 1 then return {ARGV[1], 'renewed'} end
return {ARGV[1], 'gone'}
