-- Library: the queue. It is one sorted set. Its entries are "token channel grant_ttl_ms", in the
-- order of tickets. Tombstones follow: each is "!token", in the order of time. A token that held
-- the lock when it was released also has a member "!token released".

local TOMBSTONES = 8e15 -- lower scores are tickets, higher ones tombstones (this + ms)
local LAST_TICKET = '(8e15' -- as the end of a range
local TOMBSTONE_MS = 60000
local QUEUE_EXTRA_MS = 90000
-- A member that stands for the clients of other libraries, which poll. Its score is a ticket, or
-- while it is their turn, the end of that in milliseconds.
local FIRST_TICKET = 1e14
local OTHERS = '00000000000000000000000000000000@clients%20of%20other%20libraries'
