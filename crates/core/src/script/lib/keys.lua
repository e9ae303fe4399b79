-- Where the keys of the current lock are in KEYS. A batch changes this for each of its locks. They
-- are indexes and not names, since some services accept only commands with a key of the form KEYS[n].
local LOCK, FENCE, QUEUE = 1, 2, 3
