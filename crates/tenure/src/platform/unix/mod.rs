//! What all Unix systems offer.

mod close_on_fork;
mod files;

use std::{fs::File, io};

use rustix::{io::Errno, time::clock_gettime};
use tenure_core::Timestamp;

pub(crate) use self::{
    close_on_fork::CloseOnFork,
    files::{file_identity, is_public, open_pipe, open_without_blocking},
};
use super::system::LEASE_CLOCK;

/// The current time on the lease clock.
pub(crate) fn lease_time() -> Timestamp {
    let time = clock_gettime(LEASE_CLOCK);
    let seconds = u64::try_from(time.tv_sec).unwrap_or(0);
    let nanos = u64::try_from(time.tv_nsec).unwrap_or(0);
    Timestamp::from_nanos(seconds * 1_000_000_000 + nanos)
}

/// The name of this host, for people.
pub(crate) fn host_name() -> String {
    rustix::system::uname().nodename().to_string_lossy().into_owned() // tidy: allow
}

/// Whether the system has run out of a resource: file descriptors, threads, ports, or memory.
pub(crate) fn is_shortage(error: &io::Error) -> bool {
    let is_one = |error: &io::Error| {
        let error = Errno::from_io_error(error);
        matches!(
            error,
            Some(Errno::MFILE | Errno::NFILE | Errno::AGAIN | Errno::NOMEM | Errno::NOBUFS)
        )
    };
    // Some errors, such as those of name lookups, hide their cause. So also test for a shortage by
    // opening `/dev/null`.
    is_one(error) || File::open("/dev/null").is_err_and(|error| is_one(&error))
}
