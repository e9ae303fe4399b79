-- Values that steal and force_release may replace.

-- Whether a lock library may have written a value: a string that is not empty, not longer than any
-- known token, and neither JSON nor XML.
local function may_be_lock(value)
  return value and #value > 0 and #value < 256 and not string.find(value, '^[{%[<]')
end
