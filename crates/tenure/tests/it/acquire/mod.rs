//! Acquiring a lock on real servers: the data that force leaves alone, and the barrier against late
//! commands.

mod forced;
mod late_commands;
