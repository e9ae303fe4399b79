-- Arguments that may be empty or missing.

local function given(argument)
  if argument ~= '' then return argument end
end
