-- The indexes in KEYS of the current lock's keys. A batch changes them for each of its locks. They
-- are indexes and not names, since some services accept only commands with a key of the form
-- KEYS[n].
--
-- While a cluster slot migrates key by key, a script starts only if all its keys exist. Once the
-- script has deleted or emptied a key, any further command on that key fails. So a release deletes
-- the lock and the shares last, and uses pcall wherever it may have emptied the queue.
local LOCK, FENCE, QUEUE = 1, 2, 3
