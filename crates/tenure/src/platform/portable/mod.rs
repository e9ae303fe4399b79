//! Replacements for what only Linux offers.

#[cfg(feature = "sqlite")]
mod store;

use std::{fs::File, io, path::PathBuf, time::Duration};

use rustix::{net::sockopt, time::ClockId};
use tokio::net::TcpStream;

#[cfg(feature = "sqlite")]
pub(crate) use self::store::{
    BootUnknown, DIRECTORY, create, foreign_file_system, is_mount_point, read_boot, short_path,
};
pub(crate) use super::polling_alarm::PollingAlarm as SystemAlarm;

/// The clock that leases run on. On macOS it continues while the machine is suspended. On other
/// systems it may stop, so a lease may seem valid after a suspend.
pub(crate) const LEASE_CLOCK: ClockId = ClockId::Monotonic;

/// Always `None`: this system has no memory that a fork wipes, so the process id must identify the
/// process.
pub(crate) const fn process_mark() -> Option<u64> {
    None
}

/// Always fails: on this system, other processes have no path to a file in the memory of this one.
pub(crate) fn file_in_memory(_bytes: &[u8]) -> io::Result<(File, PathBuf)> {
    Err(io::ErrorKind::Unsupported.into())
}

/// Makes a connection fail if its peer does not answer after this long without traffic. The time
/// limits of requests detect a peer that vanishes during a request.
pub(crate) fn notice_silence(stream: &TcpStream, limit: Duration) -> io::Result<()> {
    sockopt::set_socket_keepalive(stream, true)?;
    sockopt::set_tcp_keepidle(stream, limit)?;
    Ok(())
}
