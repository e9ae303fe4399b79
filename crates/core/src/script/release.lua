-- If the token holds the lock, hands it to the next waiter, or deletes the key if nobody waits.
-- Also removes the token from the queue, and hands over a free lock.
--
-- KEYS    1 lock, 2 fence, 3 queue
-- ARGV    1 request number, 2 token, 3 number of the lease where several nodes vote or '', 4 '1' to
--         leave a tombstone or '', 5 value that keeps the lock for a while or '', 6 for how long
--         (ms) or '': without a value, the lock stays free for other libraries, unless they get
--         turns in any case, 7... the token's entries. Empty arguments at the end may be missing.
-- Replies {request, 'released', token, next}
--         request alone: released, and nobody is next. A table would take as long as a command.
--         {request, 'free', next}
--         {request, 'already', next}: an earlier release did it
--         {request, 'held', value at the lock}
--         {request, 'type', type at the lock}
--         next is 'nobody' | 'waiter' | 'others' | 'more'
-- Atomic  because the key could expire between the comparison and the DEL. Then another client
--         could take the lock, and this script would delete its key.
local request, token, number, cooling = ARGV[1], ARGV[2], ARGV[3] or '', ARGV[5] or ''
-- The common case comes before the functions that it does not need: there is no queue, and if
-- several nodes vote, this one already has the lease's number. pcall: a user without permission for
-- these commands must still release the lock.
local value, other = redis.pcall('GETRANGE', KEYS[1], '0', '255')
local is_common = value == token and ARGV[4] ~= '1' and cooling == ''
  and (number == '' or redis.pcall('GETRANGE', KEYS[2], '0', '255') == number)
  and redis.pcall('EXISTS', KEYS[3]) == 0
if is_common then
  redis.call('DEL', KEYS[1])
  if number == '' then return request end
end
