-- Takes the lock if it is free and has no waiters. If the token already holds it, raises its TTL
-- and never lowers it: a waiter confirms its hand-over in this way. Otherwise a caller that waits
-- joins the queue.
--
-- KEYS    1 lock, 2 fence, 3 queue
-- ARGV    1 request number, 2 token, 3 TTL (ms), 4 TTL of the fence key (ms), 5 proposal or '';
--         for a caller that waits: 6 its entry, 7 ticket or '', 8 its entry of an earlier
--         connection or '', 9 suspect channel or ''. Empty arguments at the end may be missing.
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
local request, token, proposal = ARGV[1], ARGV[2], ARGV[5] or ''
local proves = ARGV[#ARGV] == 'prove'
local keys = not proves and redis.call('EXISTS', KEYS[1], KEYS[3])
-- Two common cases come first. They call none of the functions below, since Lua creates those each
-- time. Numbers stay text, since a conversion takes as long as a command. From the year 2001 to
-- 2223 they have 16 digits, of which the first is below 8.
if keys == 0 or keys and #ARGV == 6 and proposal == '' then
  local last, time = redis.pcall('GET', KEYS[2]), redis.call('TIME')
  local micros = time[2] .. '' -- a number at Dragonfly
  local clock = time[1] .. (#micros == 6 and '' or string.sub('00000', #micros)) .. micros
  local text = proposal == '' and clock or proposal
  local is_usual = #text == 16 and text < '8'
    and (text == clock or math.abs(proposal - clock) <= 3600000000)
    and (not last or #last == 16 and string.find(last, '^[1-9]%d*$') and last <= text)
  -- There is no lock and no queue.
  if is_usual and keys == 0 and last ~= text then
    redis.call('SET', KEYS[2], text, 'PX', ARGV[4])
    redis.call('SET', KEYS[1], token, 'PX', ARGV[3])
    if proposal == '' then return request .. ' ' .. text end
    return {request, 'granted', text, text, clock}
  end
  -- Another of our clients has the lock, and the clock is a ticket behind all waiters.
  local holder = is_usual and redis.pcall('GETRANGE', KEYS[1], '0', '255')
  if type(holder) == 'string' and string.sub(holder, 33, 33) == '@' and holder ~= token
    and not redis.pcall('ZSCORE', KEYS[3], '!' .. token) then
    local later = redis.call('ZREVRANGEBYSCORE', KEYS[3], LAST_TICKET, clock, 'LIMIT', '0', '2')
    local is_last = #later == 0 or #later == 1 and later[1] == OTHERS
    if is_last and redis.call('ZADD', KEYS[3], 'NX', clock, ARGV[6]) == 1 then
      local ms, rank = redis.call('PTTL', KEYS[1]), redis.call('ZRANK', KEYS[3], ARGV[6])
      redis.call('PEXPIRE', KEYS[3], math.max(ms, 0) + QUEUE_EXTRA_MS)
      return {request, 'queued', 'held', holder, ms, clock, rank, last or ''}
    end
  end
end
