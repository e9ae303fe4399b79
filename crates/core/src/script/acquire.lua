-- Takes the lock if it is free and has no waiters. If the token already holds it, raises its TTL
-- and never lowers it: a waiter confirms its hand-over in this way. Otherwise a caller that waits
-- joins the queue.
--
-- KEYS    1 lock, 2 fence, 3 queue
-- ARGV    1 request number, 2 token, 3 TTL (ms), 4 TTL of the fence key (ms), 5 proposal or '';
--         for a caller that waits: 6 its entry, 7 ticket or '', 8 its entry of an earlier
--         connection or '', 9 suspect channel or ''
-- Replies {request, 'granted', number}
--         'request number': the same in one string. A table would take as long as a command.
--         {request, 'held', value at the lock, ms left or -1}: the value of OTHERS during the turn
--         of other libraries
--         {request, 'type', type at the lock, ms left or -1}
--         {request, 'queued', 'held', value, ms left or -1, ticket, position, last number or ''}
--         {request, 'cancelled'} the token was released before
--         {request, 'more'} many dead waiters were removed: ask again at once
--         {request, 'fault', 'type' | 'value' | 'exhausted' | 'queue'}
--         with a proposal, each has two more fields: last number or '', clock (us)
-- Atomic  because another client could take the lock between a check and a SET, and a crash between
--         a SET and an EXPIRE would leave the lock held forever.
local request, token, proposal = ARGV[1], ARGV[2], ARGV[5]
local keys
-- The common case comes first: no lock, no queue, and a last number below the next one. It calls
-- none of the functions below, since Lua creates those each time.
if ARGV[#ARGV] ~= 'prove' and string.find(ARGV[3], '^[1-9]%d*$') then
  keys = redis.call('EXISTS', KEYS[1], KEYS[3])
  if keys == 0 then
    local last, time = redis.pcall('GET', KEYS[2]), redis.call('TIME')
    -- To format a number would take longer.
    local clock = time[1] .. string.sub('00000', #time[2]) .. time[2]
    local text, number = clock, tonumber(clock)
    local is_usual = number <= 9007199254740991
    if proposal ~= '' then
      local proposed = tonumber(proposal)
      is_usual = is_usual and math.abs(proposed - number) <= 3600000000
      text, number = proposal, proposed
    end
    if is_usual and (not last or type(last) == 'string' and string.find(last, '^[1-9]%d*$')
      and tonumber(last) < number) then
      redis.call('SET', KEYS[2], text, 'PX', ARGV[4])
      redis.call('SET', KEYS[1], token, 'PX', ARGV[3])
      if proposal == '' then return request .. ' ' .. text end
      return {request, 'granted', text, text, clock}
    end
  end
end
