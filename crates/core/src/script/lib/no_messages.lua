-- Replaces lib/messages for services that refuse scripts which publish messages. Waiters poll there
-- instead.

local function is_heard() return false end
local function publish() return false end
local notify = is_heard
local function notify_all() end
