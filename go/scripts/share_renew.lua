local function beginning(key)
local value = redis.pcall('GETRANGE', KEYS[key], '0', '255')
if value ~= '' then return value end
local there = redis.pcall('EXISTS', KEYS[key])
return there == 1 and value or there ~= 0 and there
end
local function read(key)
local value = beginning(key)
if type(value) ~= 'table' then return value end
if string.sub(tostring(value.err), 1, 9) == 'WRONGTYPE' then
return nil, redis.call('TYPE', KEYS[key]).ok
end
redis.call('GETRANGE', KEYS[key], 0, 255)
return redis.call('EXISTS', KEYS[key]) == 1 and ''
end
local function refusal_of(reply)
return type(reply) == 'table'
and string.find(tostring(reply.err), '^[@_%l%d: ]*%-?READONLY') and reply
end
local function not_primary(key)
return refusal_of(redis.pcall('ZREMRANGEBYRANK', KEYS[key], '1', '0'))
end
local function clock_digits()
local time = redis.call('TIME')
local micros = time[2] .. ''
if #micros < 6 then return time[1] .. string.sub('00000', #micros) .. micros end
return time[1] .. micros
end
local time_s, time_us
local function seconds_and_micros()
if not time_s then
local time = redis.call('TIME')
time_s, time_us = tonumber(time[1]), tonumber(time[2])
end
return time_s, time_us
end
local function wall_ms()
local seconds, micros = seconds_and_micros()
return seconds * 1000 + math.floor(micros / 1000)
end
local function digits(number)
number = number + 0
if number % 1 ~= 0 or number < 0 or number >= 1e15 then return string.format('%.0f', number) end
if number < 1e9 then return string.format('%d', number) end
local low = number % 1e9
return string.format('%d%09d', (number - low) / 1e9, low)
end
local function is_ttl(ttl)
return string.match(ttl, '^[1-9]%d*$') ~= nil
end
local function wall_us(ahead)
local seconds, micros = seconds_and_micros()
return (seconds + (ahead or 0)) * 1000000 + micros
end
local function raise_lock(lock, ttl)
local has = redis.call('PTTL', KEYS[lock])
if has < 9007199254740992 then
redis.call('PEXPIRE', KEYS[lock], digits(math.max(has, tonumber(ttl))))
end
end
local function raise_fence(fence, fence_ttl)
local left = redis.pcall('PTTL', KEYS[fence])
if type(left) == 'number' and left < tonumber(fence_ttl) then
redis.pcall('PEXPIRE', KEYS[fence], fence_ttl)
end
end
local LOCK, FENCE, QUEUE = 1, 2, 3
local SHARES = 4
local SHARED = '00000000000000000000000000000000@shared'
local LIMITS, ENDS = 1e10, 2e10
local MAX_PERMITS = 100
local MAX_SHARE_MS = 4e15
local function score_after(now_ms, ttl)
return ENDS + now_ms + (ttl < MAX_SHARE_MS and ttl or MAX_SHARE_MS)
end
local function terms(token)
local permits, limit = string.match(token, '^.*%%p([1-9]%d*)/([1-9]%d*)$')
if not permits then return end
permits, limit = tonumber(permits), tonumber(limit)
if permits <= limit and permits <= MAX_PERMITS and limit < 2 ^ 32 then return permits, limit end
end
local function without_terms(token)
return terms(token) and string.match(token, '^(.*)%%p')
end
local function end_score(ttl)
return score_after(wall_ms(), tonumber(ttl))
end
local function permits_in_use()
return redis.call('ZCOUNT', KEYS[SHARES], '0', '(1e10')
end
local function ended_shares(most)
local now = '(' .. digits(end_score(0))
return redis.call('ZRANGEBYSCORE', KEYS[SHARES], '2e10', now, 'LIMIT', '0', most)
end
local function live_shares(most)
local now = digits(end_score(0))
return redis.call('ZRANGEBYSCORE', KEYS[SHARES], now, '+inf', 'WITHSCORES', 'LIMIT', '0', most)
end
local function slot_member(i, token)
return '#' .. i .. ' ' .. token
end
local function covering_ttl(ends, now_ms)
local left = ends - score_after(now_ms, 0)
if left >= 0 then return digits(left + 1) end
end
local function add_share(token, ends, take_slot, set_ttl)
local permits, limit = terms(token)
redis.call('ZADD', KEYS[SHARES], digits(ends), token, digits(LIMITS + limit), '<' .. token,
take_slot and take_slot() or '0', slot_member('1', token))
if set_ttl then redis.call('PEXPIRE', KEYS[SHARES], set_ttl) end
for i = 2, permits do
redis.call('ZADD', KEYS[SHARES], take_slot and take_slot() or i - 1, slot_member(i, token))
end
return limit
end
local in_use, least_limit
local function read_counts()
if in_use then return end
in_use = permits_in_use()
local least =
redis.call('ZRANGEBYSCORE', KEYS[SHARES], '1e10', '(2e10', 'WITHSCORES', 'LIMIT', '0', '1')
least_limit = least[2] and least[2] - LIMITS or math.huge
end
local function forget_counts()
in_use, least_limit = nil, nil
end
local function is_full()
read_counts()
return in_use >= least_limit
end
local function fits(token)
local permits, limit = terms(token)
if not permits then return false end
read_counts()
return in_use + permits <= math.min(limit, least_limit)
end
local function live_score(token)
local score = tonumber(redis.call('ZSCORE', KEYS[SHARES], token) or 0)
return score >= end_score(0) and score
end
local function is_entitled(token, value)
if value == SHARED then return live_score(token) end
return value == token or value == without_terms(token)
end
local function take_slot()
local low, high = 0, in_use
local probe = high - 1
while low < high do
local taken = redis.call('ZCOUNT', KEYS[SHARES], '0', probe)
if taken > probe then low = probe + 1 else high = probe end
probe = math.floor((low + high) / 2)
end
in_use = in_use + 1
return low
end
local function enter(token, ttl)
read_counts()
local ends = end_score(ttl)
local set_ttl = least_limit == math.huge and covering_ttl(ends, wall_ms())
if set_ttl then redis.call('PEXPIRE', KEYS[SHARES], set_ttl) end
least_limit = math.min(least_limit, add_share(token, ends, take_slot, set_ttl))
end
local function leave(token)
local permits = terms(token)
redis.call('ZREM', KEYS[SHARES], token, '<' .. token, slot_member(1, token))
for i = 2, permits or 1 do redis.call('ZREM', KEYS[SHARES], slot_member(i, token)) end
forget_counts()
end
local function prolong(token, ttl, score)
score = score or live_score(token)
local wanted = end_score(ttl)
if not score or score >= wanted then return score end
redis.call('ZADD', KEYS[SHARES], digits(wanted), token)
return wanted
end
local function cover(latest)
latest = latest or tonumber(redis.call('ZRANGE', KEYS[SHARES], '-1', '-1', 'WITHSCORES')[2] or 0)
local ttl = covering_ttl(latest, wall_ms())
if not ttl then return end
redis.call('PEXPIRE', KEYS[LOCK], ttl)
redis.call('PEXPIRE', KEYS[SHARES], ttl)
return ttl
end
local function quiet_group(now_ms)
if redis.pcall('EXISTS', KEYS[QUEUE]) ~= 0 then return end
local first =
redis.pcall('ZRANGEBYSCORE', KEYS[SHARES], '2e10', '+inf', 'WITHSCORES', 'LIMIT', '0', '2')
if first[1] and tonumber(first[2]) >= score_after(now_ms, 0) then return first end
end
local refusal = not_primary(QUEUE)
if refusal then return refusal end
local admit_waiters
local function include_admit()
local FIRST_TICKET = 1e14
local TOMBSTONES = 8e15
local LAST_TICKET = '(8e15'
local TOMBSTONE_MS = 60000
local QUEUE_EXTRA_MS = 90000
local OVERLOAD = '!overload'
local DRAWS = '!overload draws'
local WASTED = '!overload wasted'
local OTHERS = '00000000000000000000000000000000@clients%20of%20other%20libraries'
local PROVISIONAL_TTL = 1000
local function parse_entry(member)
local token, channel, grant_ttl = string.match(member, '^([!-~]+) ([!-~]+) ([1-9]%d*)$')
if grant_ttl and #grant_ttl < 16 then return token, channel, grant_ttl end
end
local function is_outdated(grant_ttl, ticket, now)
local ttl_ms, age_us = tonumber(grant_ttl), now - ticket
if ttl_ms <= PROVISIONAL_TTL or age_us <= ttl_ms * 500 then return false end
if age_us > ttl_ms * 1000 then return true end
local is_drawn = ticket % 1000 == 0 and tonumber(redis.pcall('ZSCORE', KEYS[QUEUE], DRAWS))
return not is_drawn
end
local function put_back(member, score)
redis.call('ZADD', KEYS[QUEUE], score, member)
redis.call('PEXPIRE', KEYS[QUEUE], QUEUE_EXTRA_MS)
end
local function question_mark(entry, score)
return '!' .. entry .. ' ' .. digits(score)
end
local function is_sharded(channel)
return string.sub(channel, 8, 8) == '{'
end
local function has_subscriber(command, channel)
local listening = redis.pcall('PUBSUB', command, channel)
return not listening.err and listening[2] > 0
end
local function is_heard(channel)
return is_sharded(channel) and has_subscriber('SHARDNUMSUB', channel)
or has_subscriber('NUMSUB', channel)
end
local function is_received(receivers)
return type(receivers) == 'number' and receivers > 0
end
local function publish(channel, message)
return is_sharded(channel) and is_received(redis.pcall('SPUBLISH', channel, message))
or is_received(redis.pcall('PUBLISH', channel, message))
end
local function notify(channel, message)
return is_heard(channel) and publish(channel, message)
end
local function notify_all()
notify('tenure:free:' .. KEYS[LOCK], 'f')
end
local NEAR_WATCH_CANDIDATES = 16
local FAR_WATCH_CANDIDATES = 4096
local FIRST_PAGE, MAX_PAGE = 3, 64
local NOBODY = '-'
local NO_SUSPECT = '?'
local function notify_watch(token, channel, granted, grant_ttl)
return notify(channel, 'w ' .. token .. ' ' .. grant_ttl .. ' ' .. granted)
end
local function ask_to_watch(member, me, granted, grant_ttl)
local is_of_granted = string.find(member, ' ' .. granted .. ' ', 1, true)
if is_of_granted or member == OTHERS then return nil end
local token, channel = parse_entry(member)
if not token then return false end
return (notify_watch(token, channel, granted, grant_ttl) or token == me) and token
end
local function read_page(rank, size)
local page = redis.pcall('ZRANGEBYSCORE', KEYS[QUEUE], '-inf', LAST_TICKET, 'LIMIT', rank, size)
if not page.err then return page end
local scored = redis.pcall('ZRANGE', KEYS[QUEUE], rank, rank + size - 1, 'WITHSCORES')
page = {}
for i = 1, #scored, 2 do
if tonumber(scored[i + 1]) < TOMBSTONES then page[#page + 1] = scored[i] end
end
return page
end
local function name_successor_watch(me, granted, grant_ttl, most)
local left, skipped = most or FAR_WATCH_CANDIDATES, 0
local size = most or FIRST_PAGE
while left > 0 do
local page = read_page(skipped, size)
for i = 1, #page do
local named = ask_to_watch(page[i], me, granted, grant_ttl)
if named then return named end
if named == false then redis.call('ZREM', KEYS[QUEUE], page[i]) else skipped = skipped + 1 end
end
if #page < size then return false end
left = left - size
size = math.min(3 * size, MAX_PAGE, left)
end
local last = redis.pcall('ZREVRANGEBYSCORE', KEYS[QUEUE], LAST_TICKET, '-inf', 'LIMIT', '0', '2')
last = last[last[1] == OTHERS and 2 or 1]
return last and ask_to_watch(last, me, granted, grant_ttl)
end
local function watch_hand_over(me, own_entry, granted, grant_ttl)
local own = own_entry and string.match(own_entry, ' (%S+)')
if own == granted then
name_successor_watch(me, granted, grant_ttl, NEAR_WATCH_CANDIDATES)
elseif name_successor_watch(me, granted, grant_ttl) ~= me and me and own then
notify_watch(me, own, granted, grant_ttl)
end
end
local function remove_suspect(suspect, me)
if not suspect or suspect == NOBODY or suspect == NO_SUSPECT then return end
local members = redis.pcall('ZRANGE', KEYS[QUEUE], '0', FAR_WATCH_CANDIDATES - 1)
for i = 1, #members do
local token, channel = parse_entry(members[i])
if channel == suspect and token ~= me then
redis.pcall('ZREM', KEYS[QUEUE], members[i])
notify_watch(token, channel, NO_SUSPECT, '1')
end
end
end
local function first_entry()
local first = redis.pcall('ZRANGEBYSCORE', KEYS[QUEUE], '-inf', LAST_TICKET, 'LIMIT', '0', '2')
return first[first[1] == OTHERS and 2 or 1]
end
local function score_of(member)
return tonumber(redis.call('ZSCORE', KEYS[QUEUE], member))
end
local function time_allowed(grant_ttl)
return math.min(tonumber(grant_ttl), PROVISIONAL_TTL)
end
local function time_to_answer(mark, allowed)
local asked = score_of(mark)
return asked and asked - TOMBSTONES + allowed - wall_ms()
end
local function skip_if_silent(entry, me)
local _, channel, grant_ttl = parse_entry(entry)
local mark = question_mark(entry, score_of(entry))
local left = time_to_answer(mark, time_allowed(grant_ttl))
if not left or left > 0 then return false end
remove_suspect(channel, me)
redis.call('ZREM', KEYS[QUEUE], entry, mark)
return true
end
local function question(entry)
local token, channel, grant_ttl = parse_entry(entry)
local score = score_of(entry)
local allowed = time_allowed(grant_ttl)
local pending = time_to_answer(question_mark(entry, score), allowed)
or time_to_answer(question_mark(entry, score + 1), allowed)
if pending and pending > 0 and pending <= allowed then return digits(pending), false end
local raised = score + 1
local placed = raised
local neighbours = redis.call('ZCOUNT', KEYS[QUEUE], digits(score), digits(raised))
if neighbours > 1 or raised >= TOMBSTONES then
placed = math.max(0, score - 1)
raised = placed + 1
end
local now = TOMBSTONES + wall_ms()
redis.call('ZREMRANGEBYSCORE', KEYS[QUEUE], digits(TOMBSTONES), digits(now - TOMBSTONE_MS))
redis.call('ZADD', KEYS[QUEUE], digits(placed), entry, digits(now), question_mark(entry, raised))
notify_watch(token, channel, NO_SUSPECT, '1')
return digits(allowed), true
end
local MAX_ENDED = 64
local MAX_EXAMINED = 8
local MAX_HINDERED = 64
local function first_hindered(channel_of_head, me)
local entries =
redis.call('ZRANGEBYSCORE', KEYS[QUEUE], '-inf', LAST_TICKET, 'LIMIT', '0', MAX_HINDERED)
for i = 1, #entries do
local token, channel = parse_entry(entries[i])
local would_enter = token and channel ~= channel_of_head and fits(token)
if would_enter and not live_score(token) and (token == me or is_heard(channel)) then
return token, channel
end
end
end
local function watch_head(head, caller, me)
local _, channel_of_head = parse_entry(head)
local own = caller.entry and string.match(caller.entry, ' (%S+)')
local is_hindered = me and own ~= channel_of_head and fits(me)
local token, channel = first_hindered(channel_of_head, me)
if not token and not is_hindered then return end
local left, is_new = question(head)
if token then notify_watch(token, channel, NO_SUSPECT, left) end
if is_hindered and own and token ~= me and (is_new or not caller.ticket) then
notify_watch(me, own, NO_SUSPECT, left)
end
end
local function admit(caller, me)
local ended = ended_shares(MAX_ENDED)
for i = 1, #ended do leave(ended[i]) end
if #ended > 0 and me then remove_suspect(caller.suspect, me) end
if #ended == MAX_ENDED then return 'more' end
local outcome, granted, granted_ttl = 'more', nil, nil
local head
for _ = 1, MAX_EXAMINED do
if is_full() then
outcome = 'blocked'
break
end
local entry = first_entry()
if not entry then
outcome = 'nobody'
break
end
local token, channel, grant_ttl = parse_entry(entry)
local waits = token and (token == me or is_heard(channel)) and not live_score(token)
if waits and not fits(token) then
if not skip_if_silent(entry, me) then
outcome, head = 'blocked', entry
break
end
waits = false
else
redis.call('ZREM', KEYS[QUEUE], entry)
end
if waits and token == me then
outcome = 'me'
break
end
if waits then
enter(token, grant_ttl)
publish(channel, 'g ' .. token .. ' 1')
granted, granted_ttl = channel, grant_ttl
end
end
if granted then watch_hand_over(me, caller.entry, granted, granted_ttl) end
if head then watch_head(head, caller, me) end
return outcome, granted
end
local function admit_next(caller)
local outcome, has_granted = admit(caller)
if has_granted then return 'waiter' end
return outcome == 'more' and 'more' or 'nobody'
end
return admit
end
local function failure(token, value, other_type)
if other_type then return {'type', other_type} end
if value and value ~= token then return {'held', value} end
return {'gone'}
end
local shares, failures = 0, {}
local function renew_shares(from, to, retention)
local value, other_type = read(LOCK)
if value ~= SHARED then
for i = from, to, 2 do
shares = shares + 1
failures[shares] = failure(ARGV[i], value, other_type)
end
return
end
local first_shares = quiet_group(wall_ms())
local has_one_share = first_shares and not first_shares[3]
local is_alone = has_one_share and from == to and first_shares[1] == ARGV[from]
local score
for i = from, to, 2 do
shares = shares + 1
score = prolong(ARGV[i], ARGV[i + 1], is_alone and tonumber(first_shares[2]))
if not score then failures[shares] = {'gone'} end
end
if not first_shares then
admit_waiters = admit_waiters or include_admit()
admit_waiters({})
end
local ttl = cover(is_alone and score)
if ttl and retention ~= '' then raise_fence(FENCE, digits(ttl + retention)) end
end
local at = 2
while ARGV[at] do
local last = at + 2 * ARGV[at]
renew_shares(at + 2, last, ARGV[at + 1])
at = last + 2
LOCK, FENCE, QUEUE, SHARES = LOCK + 4, FENCE + 4, QUEUE + 4, SHARES + 4
forget_counts()
end
if not next(failures) then return {ARGV[1], 'renewed'} end
local replies = {ARGV[1]}
for i = 1, shares do replies[i + 1] = failures[i] or {'renewed'} end
return replies
