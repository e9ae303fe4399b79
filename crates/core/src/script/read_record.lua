-- Reads the record of a run.
--
-- KEYS    1 lock, by which a proxy chooses the server, 2 record
-- ARGV    1 request number
-- Replies {request, clock (us), string at the key or ''}
--         {request, clock (us), 'other'} a value of another type
-- Atomic  because the clock decides which period the record belongs to. Writes nothing.
require 'lib/clock'
require 'lib/primary'

local record = redis.pcall('GETRANGE', KEYS[2], '0', '1023') or '' -- nil at Kvrocks
local refusal = not_primary(2)
if refusal then return refusal end
if type(record) == 'table' then
  if string.sub(tostring(record.err), 1, 9) ~= 'WRONGTYPE' then return record end
  record = 'other'
end
return {ARGV[1], clock_digits(), record}
