-- Renews the TTL of a commit's receipt. Writes replicate in order, so a WAIT after this script also
-- shows that the replicas have the commit.
--
-- KEYS    1 receipt
-- ARGV    1 request number, 2 TTL (ms)
-- Replies {request, 'renewed'}
--         {request, 'gone'}
-- Atomic  because it is one write.
if redis.call('PEXPIRE', KEYS[1], ARGV[2]) == 1 then return {ARGV[1], 'renewed'} end
return {ARGV[1], 'gone'}
