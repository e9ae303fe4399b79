-- Arguments that may be empty or missing.

local DEFAULT_RETENTION_MS = 600000

local function given(argument)
  if argument ~= '' then return argument end
end
