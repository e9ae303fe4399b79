-- Sets a resource's value unless the fencing number is stale. Runs on the resource's server.
--
-- KEYS    1 resource, 2 its largest number, and a digest of that holder's token
-- ARGV    1 fencing number, 2 token, 3 value
-- Replies 1 set, 0 stale
-- Atomic  because a newer holder could write between the check and the SET.
-- A token permits its owner to release the lock, so the resource stores only a digest.
local seen = redis.call('HMGET', KEYS[2], 'number', 'holder')
local largest, mine = tonumber(seen[1] or '-1'), tonumber(ARGV[1])
local holder = redis.sha1hex(ARGV[2])
if mine < largest or (mine == largest and seen[2] ~= holder) then return 0 end
redis.call('HSET', KEYS[2], 'number', ARGV[1], 'holder', holder)
redis.call('SET', KEYS[1], ARGV[3])
return 1
