-- Acquire, second part: all other cases. A lock without a holder and a queue is settled here, too,
-- if a number is unusual, or if the user's permissions had to be checked first.
local ttl, fence_ttl = ARGV[3], ARGV[4]
local entry, ticket, previous, suspect = ARGV[6], ARGV[7] or '', ARGV[8] or '', ARGV[9]
proposal = ARGV[5] or '' -- again, since 'prove' may have been in its place

-- The reply, and the last number and the clock if several nodes vote.
local function answer(reply, number)
  if proposal == '' then return reply end
  local last = not number and last_number()
  reply[#reply + 1] = number or last and digits(last) or ''
  reply[#reply + 1] = clock_digits()
  return reply
end

if not is_ttl(ttl) then return redis.error_reply('ERR bad TTL') end
keys = keys or redis.call('EXISTS', KEYS[1], KEYS[3])
if keys == 0 then
  local number, fault = next_number(proposal)
  if fault then return answer({request, 'fault', fault}) end
  set(token, ttl, fence_ttl, number)
  return answer({request, 'granted', number}, number)
end
