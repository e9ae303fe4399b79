-- Extends each of these shares, one lock after the other. Never shortens a share, and never creates
-- one. At each lock it then admits the waiters that fit, since other shares may have ended.
--
-- KEYS    per lock: lock, fence, queue, shares
-- ARGV    1 request number, then per lock: the number of its shares, retention of the fence key
--         (ms) or '' to leave it as it is, and per share: token, TTL (ms)
-- Replies {request, per share: {'renewed'} | {'gone'} | {'held', value} | {'type', type}}
--         {request, 'renewed'} if all were
--         An error at one lock ends the script. The client then asks for each lock alone.
-- Atomic  because the lock's key must never end before a share does.
require 'lib/values'
require 'lib/primary'
require 'lib/raise'
require 'lib/members'
require 'lib/quiet_group'

-- Refuse on a replica. The check is itself a write, and after a script's first write even a server
-- that is out of memory accepts ZADD.
local refusal = not_primary(QUEUE)
if refusal then return refusal end

local admit_waiters

-- Included code costs time whenever it is reached, so lib/group is included once, by the first
-- group that is not quiet.
local function include_admit()
  require 'lib/group'
  return admit
end

-- Returns the reply that says why a share was not renewed at a lock that no group holds.
local function failure(token, value, other_type)
  if other_type then return {'type', other_type} end
  if value and value ~= token then return {'held', value} end
  return {'gone'}
end

-- The number of shares so far, and the replies for those that were not renewed.
local shares, failures = 0, {}

-- Renews shares of the current lock. Their first token is at ARGV[from], and their last at ARGV[to].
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
  -- If the group's only share is the one to renew, its score is known, which saves two reads.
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
