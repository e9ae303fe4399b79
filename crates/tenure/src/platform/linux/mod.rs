//! What Linux offers.

mod alarm;
#[cfg(feature = "sqlite")]
mod boot;
#[cfg(feature = "sqlite")]
mod files;
mod fork;
mod memory_file;

use std::{io, time::Duration};

use rustix::{net::sockopt, time::ClockId};
use tokio::net::TcpStream;

pub(crate) use self::{alarm::SystemAlarm, fork::process_mark, memory_file::file_in_memory};
#[cfg(feature = "sqlite")]
pub(crate) use self::{
    boot::{BootUnknown, read_boot},
    files::{DIRECTORY, create, foreign_file_system, is_mount_point, short_path},
};

/// The clock that leases run on. A lease does not stop while the machine is suspended, and neither
/// does this clock, unlike the monotonic one.
pub(crate) const LEASE_CLOCK: ClockId = ClockId::Boottime;

/// Makes a connection fail if its peer has not acknowledged anything for this long.
pub(crate) fn notice_silence(stream: &TcpStream, limit: Duration) -> io::Result<()> {
    let ms = u32::try_from(limit.as_millis()).unwrap_or(u32::MAX);
    sockopt::set_tcp_user_timeout(stream, ms)?;
    sockopt::set_socket_keepalive(stream, true)?;
    sockopt::set_tcp_keepidle(stream, limit)?;
    sockopt::set_tcp_keepintvl(stream, limit / 3)?;
    Ok(())
}
