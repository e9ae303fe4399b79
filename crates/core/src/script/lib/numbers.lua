-- Fencing tokens, and the grant that writes one.
--
-- A fencing token is at least the server's clock in microseconds, and larger than the last one,
-- which the fence key stores. That key matters only if the clock steps back, so it expires: it
-- outlives the lock by the caller's `retention` (ms).
require 'lib/keys'
require 'lib/values'
require 'lib/time'

local MAX_NUMBER = 9007199254740991 -- 2^53 - 1: Lua computes in doubles
local HOUR_S = 3600

-- Returns the fencing token of the last grant, or false without one. Returns nil and a fault for an
-- invalid value.
local function last_number()
  local value, other_type = read(FENCE)
  if other_type then return nil, 'type' end
  if not value then return false end
  local number = string.match(value, '^[1-9]%d*$') and tonumber(value)
  if not number or number > MAX_NUMBER then return nil, 'value' end
  return number
end

-- The last fencing token as text, or '' if it is missing or invalid.
local function last_number_digits()
  local last = last_number()
  return last and digits(last) or ''
end

-- Returns the fencing token of the next grant, as text, or nil and a fault. If several servers
-- vote, the proposal replaces the clock, but is clamped to within an hour of it.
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

-- Returns the TTL for a fence key. The retention starts only once the lock has expired and the
-- clock has passed the fencing token, read as a time.
local function number_ttl(number, ttl, retention)
  local ahead_ms = math.ceil((number - wall_us()) / 1000)
  return math.max(tonumber(ttl), ahead_ms) + retention
end

-- Grants the lock. The fence key is written first, so that no lock is left behind if the server
-- refuses that write. With `was_free`, it returns false if another client has taken the lock
-- meanwhile, which happens only on servers whose scripts are not atomic.
local function grant(token, ttl, retention, number, was_free)
  redis.call('SET', KEYS[FENCE], number, 'PX', digits(number_ttl(number, ttl, retention)))
  if was_free then return redis.call('SET', KEYS[LOCK], token, 'NX', 'PX', ttl) end
  return redis.call('SET', KEYS[LOCK], token, 'PX', ttl)
end
