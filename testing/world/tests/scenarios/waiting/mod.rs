//! The queue, and callers that wait.

mod batches;
mod blocked_shares;
mod cancelled;
mod dead;
mod deleted;
mod foreign;
mod granted;
mod late_commands;
mod levels;
mod line;
mod long;
mod mixed;
mod notifications;
mod old_format;
mod order;
mod outage;
mod overload;
mod parked;
mod polling;
mod queue_keys;
mod queued_once;
mod requests;
mod sale;
mod shards;
mod unacknowledged;
mod unlimited;
