//! How the engine's thread runs its work: it spawns tasks, stays awake for an expected reply, and
//! tells callers when an engine with only in-memory nodes is idle.

pub(crate) mod busy_poll;
pub(crate) mod calls;
pub(crate) mod quiet;
pub(crate) mod task;
