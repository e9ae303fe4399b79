-- The queue of a lock.
--
-- A waiter joins with a ticket: the server's clock in microseconds, and larger than all tickets
-- before it. A release does not free the lock, but gives it to the live waiter with the lowest
-- ticket, and an acquisition that finds it free serves the queue first. So no newcomer overtakes a
-- waiter, and only finitely many waiters are before each: nobody starves. A waiter is alive while
-- its channel has a subscriber. A waiter that is removed by mistake returns to its position with
-- its ticket. Under overload, a ticket has a random head start of less than a minute: see
-- lib/overload.
--
-- The queue is one sorted set, with these members in the order of their scores:
--
--   score                     member
--   below FIRST_TICKET        OTHERS, while the lock is left free for other libraries: until (ms)
--   a ticket                  "TOKEN CHANNEL GRANT_TTL", the entry of a waiter
--                             OTHERS, the place of the next turn of other libraries
--   TOMBSTONES + a time (ms)  "!TOKEN": it was released then, so its late commands do nothing
--                             "!TOKEN released": and it held the lock
--                             "!" .. OTHERS: a waiter saw another library hold the lock then
--                             "!ENTRY SCORE": the first waiter was asked then whether it runs
--                             OVERLOAD, DRAWS and WASTED: see lib/overload
require 'lib/keys'

local FIRST_TICKET = 1e14 -- the year 1973 in microseconds, and 5138 in milliseconds
local TOMBSTONES = 8e15 -- the year 2223 in microseconds
local LAST_TICKET = '(8e15' -- as the end of a range
local TOMBSTONE_MS = 60000 -- longer than a command can sit in a dead connection
local QUEUE_EXTRA_MS = 90000 -- the queue outlives the lock by more than any waiter's pause
local OVERLOAD = '!overload'
local DRAWS = '!overload draws'
local WASTED = '!overload wasted'
local OTHERS = '00000000000000000000000000000000@clients%20of%20other%20libraries'
