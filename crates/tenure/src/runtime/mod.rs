//! How the engine's thread runs its work: it spawns tasks, stays awake for an expected reply, and
//! tells callers when a table in memory has nothing left to do.

pub(crate) mod busy_poll;
pub(crate) mod calls;
pub(crate) mod quiet;
pub(crate) mod task;
