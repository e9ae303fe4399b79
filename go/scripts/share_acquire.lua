local proves_rights = ARGV[11] == 'prove'
local function clock_digits()
local time = redis.call('TIME')
local micros = time[2] .. ''
if #micros < 6 then return time[1] .. string.sub('00000', #micros) .. micros end
return time[1] .. micros
end
local function is_usual(number, last, clock, ttl)
if #number ~= 16 or number >= '8' then return false end
if number ~= clock then
local ahead_us = number - clock
if math.abs(ahead_us) > 3600000000 or ahead_us > ttl * 1000 then return false end
end
return not last or #last == 16 and last < number and string.find(last, '^[1-9]%d*$')
end
local function digits(number)
number = number + 0
if number % 1 ~= 0 or number < 0 or number >= 1e15 then return string.format('%.0f', number) end
if number < 1e9 then return string.format('%d', number) end
local low = number % 1e9
return string.format('%d%09d', (number - low) / 1e9, low)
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
local function begin_group(token, value, now_ms, ttl)
local ends = score_after(now_ms, ttl)
local ms = covering_ttl(ends, now_ms)
local has_old_set = redis.call('PEXPIRE', KEYS[SHARES], ms) == 1
local is_taken = redis.call('SET', KEYS[LOCK], value or token, value and 'XX' or 'NX', 'PX', ms)
if not is_taken then return end
if has_old_set then redis.call('DEL', KEYS[SHARES]) end
add_share(token, ends, nil, ms)
redis.call('SET', KEYS[LOCK], SHARED, 'PX', ms)
return ms
end
if not proves_rights and redis.call('EXISTS', KEYS[LOCK], KEYS[QUEUE]) == 0 then
local clock = clock_digits()
if is_usual(clock, redis.pcall('GET', KEYS[FENCE]), clock) then
local ttl = tonumber(ARGV[3])
local group_ttl = begin_group(ARGV[2], nil, tonumber(string.sub(clock, 1, -4)), ttl)
if group_ttl then
local retention = ARGV[4] - ttl
redis.call('SET', KEYS[FENCE], clock, 'PX', digits(group_ttl + retention))
return ARGV[1] .. ' ' .. clock
end
end
end
local function in_general()
local DEFAULT_RETENTION_MS = 600000
local function given(argument)
if argument ~= '' then return argument end
end
local function refusal_of(reply)
return type(reply) == 'table'
and string.find(tostring(reply.err), '^[@_%l%d: ]*%-?READONLY') and reply
end
local function not_primary(key)
return refusal_of(redis.pcall('ZREMRANGEBYRANK', KEYS[key], '1', '0'))
end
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
local FIRST_TICKET = 1e14
local TOMBSTONES = 8e15
local LAST_TICKET = '(8e15'
local TOMBSTONE_MS = 60000
local QUEUE_EXTRA_MS = 90000
local OVERLOAD = '!overload'
local DRAWS = '!overload draws'
local WASTED = '!overload wasted'
local OTHERS = '00000000000000000000000000000000@clients%20of%20other%20libraries'
local function has_later(now, highest)
local later = redis.call('ZREVRANGEBYSCORE', KEYS[QUEUE], highest, now, 'LIMIT', '0', '2')
return later[later[1] == OTHERS and 2 or 1]
end
local function join_as_newcomer(request, token, entry, ms_left, lead)
if lead and redis.pcall('ZSCORE', KEYS[QUEUE], OVERLOAD) then return end
local holder = redis.pcall('GETRANGE', KEYS[LOCK], '0', '255')
local is_ours = type(holder) == 'string' and string.sub(holder, 33, 33) == '@'
if not is_ours or holder == token or holder == OTHERS then return end
local tombstone = redis.pcall('ZSCORE', KEYS[QUEUE], '!' .. token)
if tombstone then return end
local now = clock_digits()
local fence = redis.pcall('GET', KEYS[FENCE])
if not is_usual(now, fence, now) then return end
if not lead and has_later(now, '+inf') then
local ends = redis.call('ZSCORE', KEYS[QUEUE], OVERLOAD)
if ends and ends - TOMBSTONES > now / 1000 or has_later(now, LAST_TICKET) then return end
end
local ticket = lead and string.format('%.0f', math.max(0, now - lead)) or now
local has_place = redis.call('ZADD', KEYS[QUEUE], 'NX', ticket, entry) == 0
if has_place then return end
ms_left = ms_left or redis.call('PTTL', KEYS[LOCK])
redis.call('PEXPIRE', KEYS[QUEUE], string.format('%.0f', math.max(ms_left, 0) + QUEUE_EXTRA_MS))
local position = redis.call('ZRANK', KEYS[QUEUE], entry)
return {request, 'queued', 'held', holder, ms_left, ticket, position, fence or ''}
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
local function is_ttl(ttl)
return string.match(ttl, '^[1-9]%d*$') ~= nil
end
local function wall_us(ahead)
local seconds, micros = seconds_and_micros()
return (seconds + (ahead or 0)) * 1000000 + micros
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
local function join_behind_holders(caller, value)
if value ~= SHARED then return join_as_newcomer(caller.request, caller.token, caller.entry) end
if not is_full() then return end
local first =
redis.call('ZRANGEBYSCORE', KEYS[SHARES], '2e10', '+inf', 'WITHSCORES', 'LIMIT', '0', '1')
local ms_left = tonumber(first[2] or 0) - end_score(0)
if ms_left < 0 then return end
return join_as_newcomer(caller.request, caller.token, caller.entry, ms_left)
end
local function ms_left(value)
local first = value == SHARED and live_shares(1)[2]
return first and first - end_score(0) or redis.call('PTTL', KEYS[LOCK])
end
local function acquire_share(caller)
local value, other_type = read(LOCK)
local is_holder = is_entitled(caller.token, value)
local is_newcomer = caller.entry and #ARGV <= 7
if value and is_newcomer and not is_holder then
local queued = join_behind_holders(caller, value)
if queued then return queued end
end
local MAX_NUMBER = 9007199254740991
local HOUR_S = 3600
local function last_number()
local value, other_type = read(FENCE)
if other_type then return nil, 'type' end
if not value then return false end
local number = string.match(value, '^[1-9]%d*$') and tonumber(value)
if not number or number > MAX_NUMBER then return nil, 'value' end
return number
end
local function last_number_digits()
local last = last_number()
return last and digits(last) or ''
end
local function next_number(proposal)
local last, fault = last_number()
if fault then return nil, fault end
local least = wall_us()
if proposal then
least = math.max(wall_us(-HOUR_S), math.min(tonumber(proposal), wall_us(HOUR_S)))
end
local number = math.max((last or 0) + 1, least)
if number > MAX_NUMBER then return nil, 'exhausted' end
return digits(number)
end
local function number_ttl(number, ttl, retention)
local ahead_ms = math.ceil((number - wall_us()) / 1000)
return math.max(tonumber(ttl), ahead_ms) + retention
end
local function grant(token, ttl, retention, number, was_free)
redis.call('SET', KEYS[FENCE], number, 'PX', digits(number_ttl(number, ttl, retention)))
if was_free then return redis.call('SET', KEYS[LOCK], token, 'NX', 'PX', ttl) end
return redis.call('SET', KEYS[LOCK], token, 'PX', ttl)
end
local function hold_share(caller, value, is_holder, admit)
local number, fault = next_number()
if fault then return {caller.request, 'fault', fault} end
local ttl = tonumber(caller.ttl)
if value ~= SHARED then
ttl = math.max(ttl, redis.call('PTTL', KEYS[LOCK]))
if not begin_group(caller.token, value, wall_ms(), ttl) then return {caller.request, 'more'} end
elseif is_holder then
prolong(caller.token, ttl)
else
enter(caller.token, ttl)
end
local outcome, has_granted
if admit then outcome, has_granted = admit(caller) end
local fence_ttl = number_ttl(number, cover(), caller.retention)
redis.call('SET', KEYS[FENCE], number, 'PX', digits(fence_ttl))
if outcome == 'more' and not has_granted then return {caller.request, 'more'} end
local reply = {caller.request, 'shared', number}
local permits = terms(caller.token)
for i = 1, permits do
reply[3 + i] = tonumber(redis.call('ZSCORE', KEYS[SHARES], slot_member(i, caller.token)))
end
return reply
end
local function quiet_group(now_ms)
if redis.pcall('EXISTS', KEYS[QUEUE]) ~= 0 then return end
local first =
redis.pcall('ZRANGEBYSCORE', KEYS[SHARES], '2e10', '+inf', 'WITHSCORES', 'LIMIT', '0', '2')
if first[1] and tonumber(first[2]) >= score_after(now_ms, 0) then return first end
end
local is_quiet = value == SHARED and not caller.proves_rights and quiet_group(wall_ms())
if is_quiet and (is_holder or fits(caller.token)) then
return hold_share(caller, value, is_holder)
end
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
if is_holder then return hold_share(caller, value, true, admit) end
local function refuse_if_late(request, token)
local tombstone = redis.pcall('ZSCORE', KEYS[QUEUE], '!' .. token)
if type(tombstone) == 'table' then
if string.sub(tostring(tombstone.err), 1, 9) == 'WRONGTYPE' then
return {request, 'fault', 'queue'}
end
tombstone = redis.call('ZSCORE', KEYS[QUEUE], '!' .. token)
end
return tombstone and {request, 'cancelled'}
end
local function announce_grant(token, channel, number)
if not number then return publish(channel, 'g ' .. token) end
return publish(channel, 'g ' .. token .. ' ' .. number)
end
local TURN_MS = 300
local MIN_REST_US = 100000
local MAX_REST_US = 2000000
local UNSEEN_REST_US = 20000000
local function as_ticket(time_us)
return digits(math.min(time_us, TOMBSTONES - 1))
end
local function plan_first_turn(others, now_us)
if others == 'no' then return end
local rest_us = others == 'yes' and MIN_REST_US or UNSEEN_REST_US
if redis.pcall('ZADD', KEYS[QUEUE], 'NX', as_ticket(now_us + rest_us), OTHERS) == 1 then
redis.call('PEXPIRE', KEYS[QUEUE], QUEUE_EXTRA_MS)
end
end
local function plan_next_turn(others, seen)
local age_ms = wall_ms() - (tonumber(seen or 0) - TOMBSTONES)
local rest_us = math.max(MIN_REST_US, math.min(age_ms * 1000, MAX_REST_US))
if age_ms >= TOMBSTONE_MS then
redis.call('ZREM', KEYS[QUEUE], '!' .. OTHERS)
if others ~= 'yes' then rest_us = UNSEEN_REST_US end
end
redis.pcall('ZADD', KEYS[QUEUE], as_ticket(wall_us() + rest_us), OTHERS)
end
local function turn_of_others(others, score, me, was_held)
if others == 'no' then return end
local seen = redis.pcall('ZSCORE', KEYS[QUEUE], '!' .. OTHERS)
if type(seen) == 'table' then return end
local ends = score
if score >= FIRST_TICKET then
if not seen and not was_held then return end
if not name_successor_watch(me, NOBODY, digits(TURN_MS)) then
redis.pcall('ZREM', KEYS[QUEUE], '!' .. OTHERS)
return
end
ends = wall_ms() + TURN_MS
elseif score <= wall_ms() then
plan_next_turn(others, seen)
return
end
put_back(OTHERS, digits(ends))
return ends - wall_ms()
end
local MAX_SERVED = 64
local function hand_over(token, channel, grant_ttl, retention, number, was_free, is_short)
if not is_heard(channel) then return 'dead' end
if not grant(token, grant_ttl, retention, number, was_free) then return 'taken' end
if announce_grant(token, channel, not is_short and number) then return 'granted' end
if was_free then redis.call('DEL', KEYS[LOCK]) end
return 'dead'
end
local function serve(caller, me, was_held, was_shared)
local was_free = not was_held and not was_shared
local number, fault
for _ = 1, MAX_SERVED do
local head = redis.pcall('ZRANGE', KEYS[QUEUE], '0', '0', 'WITHSCORES')
local is_popped = head.err
if is_popped then head = redis.pcall('ZPOPMIN', KEYS[QUEUE]) end
if head.err or #head == 0 then return 'nobody' end
local member, score = head[1], tonumber(head[2])
if score >= TOMBSTONES then
if score - TOMBSTONES + TOMBSTONE_MS > wall_ms() then
redis.call('PEXPIRE', KEYS[QUEUE], QUEUE_EXTRA_MS)
if is_popped then put_back(member, head[2]) end
return 'nobody'
end
member = ''
end
if not is_popped and redis.pcall('ZPOPMIN', KEYS[QUEUE]).err then
if redis.pcall('ZREM', KEYS[QUEUE], head[1]) ~= 1 then return 'nobody' end
end
local token, channel, grant_ttl = parse_entry(member)
if member == OTHERS then
local turn_ms = turn_of_others(caller.others, score, me, was_held)
if turn_ms then return 'others', turn_ms end
elseif token and token == me then
return 'me'
elseif token then
if not number then number, fault = next_number(caller.proposal) end
if fault then
put_back(member, head[2])
return 'nobody'
end
local is_short = is_outdated(grant_ttl, score, wall_us())
if is_short then grant_ttl = digits(PROVISIONAL_TTL) end
local outcome = hand_over(token, channel, grant_ttl, caller.retention, number, was_free, is_short)
if outcome == 'taken' then
put_back(member, head[2])
return 'more'
elseif outcome == 'granted' then
watch_hand_over(me, caller.entry, channel, grant_ttl)
plan_first_turn(caller.others, wall_us())
return 'waiter'
end
end
end
return 'more'
end
local OVERLOADED = 8
local MAX_SPREAD_MS = 5000
local DRAWS_MS = 160000
local function time_of(member)
return (tonumber(redis.pcall('ZSCORE', KEYS[QUEUE], member)) or TOMBSTONES) - TOMBSTONES
end
local function spread()
local mark = time_of(OVERLOAD)
local left = mark - OVERLOADED - wall_ms()
if mark % 10 == OVERLOADED and left > 0 and left <= MAX_SPREAD_MS then return left end
end
local MAX_KEPT_US = 1000000
local function is_patient(member)
return string.sub(member, 1, 4) == 'ffff'
end
local function new_ticket(caller)
local draws = caller.spread and not is_patient(caller.token)
local placed = caller.lead and wall_us() - caller.lead
if placed and not draws then return placed end
local top =
redis.call('ZREVRANGEBYSCORE', KEYS[QUEUE], LAST_TICKET, '-inf', 'WITHSCORES', 'LIMIT', '0', '2')
local last_at = top[1] == OTHERS and 3 or 1
local last = tonumber(top[last_at + 1]) or 0
if not draws then return math.max(wall_us(), last + 1) end
local drawn
if placed then
drawn = placed - placed % 1000
else
local multiple = math.log(65536 / (1 + (tonumber(string.sub(caller.token, 1, 4), 16) or 65535)))
drawn = (wall_ms() - math.floor(caller.spread * multiple)) * 1000
end
if last % 1000 ~= 0 and last > drawn + 1000 and not is_patient(top[last_at]) then
redis.call('ZADD', KEYS[QUEUE], digits(drawn + 1000), top[last_at])
end
return drawn
end
local function join(caller)
caller.spread = spread()
local old = tonumber(redis.call('ZSCORE', KEYS[QUEUE], caller.entry))
local moved
if caller.previous and caller.previous ~= caller.entry then
moved = tonumber(redis.call('ZSCORE', KEYS[QUEUE], caller.previous))
end
local none = math.huge
local ticket = math.min(old or none, moved or none, tonumber(caller.ticket or '') or none)
if ticket == none then ticket = new_ticket(caller) end
local text = as_ticket(math.max(0, ticket))
if tonumber(text) ~= old then redis.call('ZADD', KEYS[QUEUE], text, caller.entry) end
if moved then redis.call('ZREM', KEYS[QUEUE], caller.previous) end
if old or caller.ticket then redis.call('ZREM', KEYS[QUEUE], question_mark(caller.entry, text)) end
return text
end
local function plan_turn_of_others(comes_back)
local now = wall_us()
local turn = tonumber(redis.call('ZSCORE', KEYS[QUEUE], OTHERS) or 0)
local seen = redis.call('ZSCORE', KEYS[QUEUE], '!' .. OTHERS)
if seen and turn >= FIRST_TICKET then
if not comes_back then return end
local kept = math.max(0, now - (seen - TOMBSTONES) * 1000)
turn = math.min(math.max(turn, now - kept) + 2 * kept, now + MAX_KEPT_US)
else
redis.call('ZREM', KEYS[QUEUE], OTHERS)
local first = redis.call('ZRANGE', KEYS[QUEUE], 0, 1, 'WITHSCORES')
for i = 2, #first, 2 do
if tonumber(first[i]) < TOMBSTONES then turn = first[i] + 1 end
end
end
redis.call('ZADD', KEYS[QUEUE], as_ticket(turn), OTHERS)
redis.call('ZADD', KEYS[QUEUE], digits(TOMBSTONES + wall_ms()), '!' .. OTHERS)
end
local function refuse(caller, ticket, value, left)
if not ticket then return {caller.request, 'held', value, left} end
local is_foreign = string.sub(value, 33, 33) ~= '@'
if is_foreign and caller.others ~= 'no' then plan_turn_of_others(caller.ticket) end
redis.call('PEXPIRE', KEYS[QUEUE], digits(math.max(left, 0) + QUEUE_EXTRA_MS))
local position = redis.call('ZRANK', KEYS[QUEUE], caller.entry)
if is_foreign or value == OTHERS then
local turn = redis.call('ZRANK', KEYS[QUEUE], OTHERS)
if turn and turn < position then position = position - 1 end
end
local reply = {caller.request, 'queued', 'held', value, left, ticket, position, last_number_digits()}
reply[9] = caller.spread
return reply
end
local function test_channel(entry)
local channel = string.match(entry, ' (%S+)')
if not is_heard(channel .. ':nobody') then notify(channel, '') end
end
local late = refuse_if_late(caller.request, caller.token)
if late then return late end
if other_type then return {caller.request, 'type', other_type, ms_left()} end
local _, fault = next_number()
if fault then return {caller.request, 'fault', fault} end
local ticket = caller.entry and redis.call('EXISTS', KEYS[QUEUE]) == 1 and join(caller)
local outcome, turn_ms = 'blocked', nil
if not value then
remove_suspect(caller.suspect, caller.token)
outcome, turn_ms = serve(caller, caller.token, false)
elseif value == SHARED then
local has_granted
outcome, has_granted = admit(caller, caller.token)
if outcome == 'nobody' and not fits(caller.token) then outcome = 'blocked' end
if has_granted then cover() end
end
if outcome == 'me' or outcome == 'nobody' then return hold_share(caller, value, false, admit) end
if outcome == 'more' then
if ticket then redis.call('PEXPIRE', KEYS[QUEUE], QUEUE_EXTRA_MS) end
return {caller.request, 'more'}
end
ticket = ticket or caller.entry and join(caller)
if ticket and caller.proves_rights then test_channel(caller.entry) end
if outcome == 'others' then return refuse(caller, ticket, OTHERS, turn_ms) end
value = value or read(LOCK)
return refuse(caller, ticket, value, ms_left(value))
end
if proves_rights then
local function missing(commands, ...)
for command in string.gmatch(commands, '%a+') do
local exists, is_permitted = pcall(redis.acl_check_cmd, command, ...)
if not exists then
return "ERR unknown command '" .. command .. "'"
elseif not is_permitted then
return "NOPERM this user has no permissions to run the '" .. command .. "' command"
end
end
end
local function missing_rights(is_share)
if not redis.acl_check_cmd then return end
local reason = missing('time')
or missing('get type pttl del exists zpopmin', KEYS[QUEUE])
or missing('set pexpire zrem zrank zscore', KEYS[QUEUE], '0')
or missing('getrange zadd zrange zrevrangebyscore', KEYS[QUEUE], '0', '0')
or missing('zremrangebyrank zremrangebyscore', KEYS[QUEUE], '0', '0')
or is_share and missing('zcount zrangebyscore', KEYS[QUEUE], '0', '0')
return reason and redis.error_reply(reason .. ', which a lock needs later')
end
local function replica_refusal()
if redis.acl_check_cmd then
local exists, is_permitted = pcall(redis.acl_check_cmd, 'info', 'replication')
if not exists or not is_permitted then return end
end
local info = redis.pcall('INFO', 'replication')
if type(info) == 'string' and string.find(info, 'role:slave', 1, true) then
return redis.error_reply('READONLY a replica grants no lock')
end
end
local refusal = missing_rights(true) or replica_refusal()
if refusal then return refusal end
end
local refusal = not_primary(QUEUE)
if refusal then return refusal end
return acquire_share({
request = ARGV[1],
token = ARGV[2],
ttl = ARGV[3],
retention = ARGV[4] - ARGV[3],
entry = given(ARGV[5]),
others = given(ARGV[7]),
ticket = string.match(ARGV[8] or '', '^%d+$'),
lead = string.match(ARGV[8] or '', '^%-(%d+)$'),
previous = given(ARGV[9]),
suspect = given(ARGV[10]),
proves_rights = proves_rights,
})
end
return in_general()
