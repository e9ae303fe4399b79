//! Process groups and sessions whose leader may be outside of this PID namespace.
//!
//! The kernel reports such a leader as process 0, which is not a valid `Pid`.
#![expect(unsafe_code, reason = "rustix takes 0 for a process id")]

use rustix::process::Pid;

/// Returns the group of a process, or of this process for `None`. The result is `None` if the group
/// has no id in this PID namespace.
pub(crate) fn group_of(process: Option<Pid>) -> Option<Pid> {
    // SAFETY: the call only returns a number.
    valid(unsafe { libc::getpgid(Pid::as_raw(process)) })
}

/// Returns the leader of this session, or `None` if it has no id in this PID namespace.
pub(crate) fn session_leader() -> Option<Pid> {
    // SAFETY: the call only returns a number.
    valid(unsafe { libc::getsid(0) })
}

/// Converts a system call's result to a `Pid`. Returns `None` for 0, and for the negative result of
/// an error.
fn valid(number: i32) -> Option<Pid> {
    Pid::from_raw(number.max(0))
}
