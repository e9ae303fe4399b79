-- Release, third part: there is a queue, the token does not hold the lock, or several nodes vote.
if token ~= value then value, other = read(1) end
local released = '!' .. token .. ' released'
local marked, is_already = 0, false
-- pcall: no error here may prevent the release. ZREMRANGEBYSCORE comes first: after it, a server
-- that is out of memory also accepts the tombstone.
if ARGV[4] == '1' then
  local now = wall_ms()
  local old = digits(TOMBSTONES + now - TOMBSTONE_MS)
  redis.pcall('ZREMRANGEBYSCORE', KEYS[3], digits(TOMBSTONES), old)
  local score = digits(TOMBSTONES + now)
  marked = redis.pcall('ZADD', KEYS[3], score, '!' .. token)
  if value == token then redis.pcall('ZADD', KEYS[3], score, released) end
  if type(marked) == 'number' and redis.call('PTTL', KEYS[3]) < QUEUE_EXTRA_MS then
    redis.call('PEXPIRE', KEYS[3], QUEUE_EXTRA_MS)
  end
end
-- One by one, since Lua's stack cannot hold thousands, and some services refuse `unpack`.
for i = 7, #ARGV do redis.pcall('ZREM', KEYS[3], ARGV[i]) end
if #ARGV > 6 then
  -- If it was the last waiter, other libraries need no turn. Only tombstones may follow theirs.
  local left = redis.pcall('ZRANGE', KEYS[3], 0, 1, 'WITHSCORES')
  if left[1] == OTHERS and tonumber(left[4] or TOMBSTONES) >= TOMBSTONES then
    redis.call('ZREM', KEYS[3], OTHERS, '!' .. OTHERS)
  end
end
if value ~= token then
  -- A write that changes nothing, as in not_primary.
  local already = redis.pcall('ZADD', KEYS[3], 'XX', 'INCR', 0, released)
  local refusal = refusal_of(already)
  if refusal then return refusal end
  -- Without the tombstone this is an error, so that the caller repeats the release. Only where a
  -- queue is impossible is none needed, since nothing is granted there.
  if type(marked) == 'table' and string.sub(marked.err, 1, 9) ~= 'WRONGTYPE' then return marked end
  is_already = type(already) == 'string' or cooling ~= '' and value == cooling
  if is_already and (other or value) then return {request, 'already', 'nobody'} end
  if other then return {request, 'type', other} end
  if value then return {request, 'held', value} end
elseif number ~= '' then
  -- All nodes then choose the same next number. pcall, as above.
  local last, fault = last_number()
  local raises = not fault and (not last or last < tonumber(number))
  if raises and not is_far_ahead(number, last) then
    local left = redis.pcall('PTTL', KEYS[2])
    left = type(left) == 'number' and left or 0
    redis.pcall('SET', KEYS[2], number, 'PX', math.max(left, 86400000))
  end
end
local next
if value and cooling ~= '' then
  -- After another write, a server that is out of memory accepts the SET.
  redis.call('PEXPIRE', KEYS[1], ARGV[6])
  redis.call('SET', KEYS[1], cooling, 'PX', ARGV[6])
  -- The next waiter polls when the key expires.
  name_successor_watch(nil, '-', ARGV[6])
  next = 'nobody'
elseif value and (ARGV[6] or '') ~= '' and not redis.pcall('ZSCORE', KEYS[3], OTHERS)
  and name_successor_watch(nil, '-', ARGV[6]) then
  put_back({OTHERS, digits(wall_ms() + ARGV[6])})
  next = 'others'
else
  next = serve(nil, #ARGV > 6 and ARGV[#ARGV])
end
if value and next ~= 'waiter' then
  if cooling == '' then redis.call('DEL', KEYS[1]) end
  -- If several nodes vote there is no queue. An undone attempt sends no notification, since waiters
  -- would wake each other forever.
  if number ~= '' then notify_all() end
end
if value then return {request, 'released', token, next} end
return {request, is_already and 'already' or 'free', next}
