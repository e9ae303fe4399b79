-- Writes the record of a run, if the token holds the lock.
--
-- KEYS    1 lock, 2 record of the run's period, 3 record of the last run
-- ARGV    1 request number, 2 token, 3 record, 4 TTL of the first record (ms), 5 of the second,
--         6 second record if it differs
-- Replies {request, 'written'}
--         {request, 'gone'}
--         {request, 'held', value at the lock}
--         {request, 'type', type at the lock}
-- Atomic  because another client could take the lock between the comparison and the SET, and begin
--         its own run.
require 'lib/values'
require 'lib/primary'

local request, token, record = ARGV[1], ARGV[2], ARGV[3]
local value, other_type = read(1)
if value == token then
  -- PEXPIRE comes first, since a server that is out of memory accepts SET only after another write.
  redis.call('PEXPIRE', KEYS[2], ARGV[4])
  redis.call('SET', KEYS[2], record, 'PX', ARGV[4])
  redis.call('SET', KEYS[3], ARGV[6] or record, 'PX', ARGV[5])
  return {request, 'written'}
end
local refusal = not_primary(2)
if refusal then return refusal end
if other_type then return {request, 'type', other_type} end
if value then return {request, 'held', value} end
return {request, 'gone'}
