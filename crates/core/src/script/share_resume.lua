-- If the lock token has a share, extends it and gives it a new fencing token. This also downgrades
-- a writer: if the exclusive lock is held by the same token without its suffix of permits and
-- limit, that hold becomes a share.
--
-- KEYS    1 lock, 2 fence, 3 queue, 4 shares
-- ARGV    those of resume.lua
-- Replies {request, 'shared', number, slot, slot, ...}
--         {request, 'more'} many dead waiters were removed: ask again at once
--         a refusal as from resume.lua; 'free' also if a group holds the lock without this share
-- Atomic  because no writer may get the lock between the end of the write and the start of the read.
require 'lib/primary'
require 'lib/rights'
require 'lib/hold_share'
require 'lib/group'

local caller = {request = ARGV[1], token = ARGV[2], ttl = ARGV[3], retention = ARGV[4]}
local refusal = ARGV[5] == 'prove' and missing_rights(true) or not_primary(QUEUE)
if refusal then return refusal end
local value, other_type = read(LOCK)
if is_entitled(caller.token, value) then return hold_share(caller, value, true, admit) end
if other_type then return {caller.request, 'type', other_type, redis.call('PTTL', KEYS[LOCK])} end
if not value or value == SHARED then return {caller.request, 'free'} end
return {caller.request, 'held', value, redis.call('PTTL', KEYS[LOCK])}
