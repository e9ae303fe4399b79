-- Replaces lib/messages for services that refuse scripts which send any. Waiters poll there.

local function is_heard() return false end
local function publish() return false end
local notify = is_heard
local function notify_all() end
