//! The interface to the operating system, with all unsafe code of the command, and all code that is
//! specific to Linux.

mod clock;
mod descriptors;
mod found;
mod groups;
#[cfg_attr(all(target_os = "linux", not(tenure_portable)), path = "linux/mod.rs")]
#[cfg_attr(not(all(target_os = "linux", not(tenure_portable))), path = "portable.rs")]
mod platform;
mod signals;
mod spawn;

pub(crate) use self::{
    clock::{Moment, SystemTimer},
    descriptors::{Standard, inherited},
    found::is_ignored,
    groups::{group_of, session_leader},
    platform::{Deadline, ProcessInfo, Tripwire, adopt_orphans, descendants, rewrite_arguments},
    signals::{
        ENDING, Recipients, block_terminal_stops, interrupt, outlive_file_limits, receive, stop,
    },
    spawn::{block_all_signals, prepare, take_terminal},
};
