//! What Windows offers.

mod clock;
mod files;

use std::{env, io, time::Duration};

use socket2::{SockRef, TcpKeepalive};
use tokio::net::TcpStream;
use windows_sys::Win32::Networking::WinSock::{WSAEADDRINUSE, WSAEMFILE, WSAENOBUFS};

pub(crate) use self::{
    clock::lease_time,
    files::{file_identity, file_in_memory, is_public, open_pipe, open_without_blocking},
};
pub(crate) use super::polling_alarm::PollingAlarm as SystemAlarm;

/// Windows has no `fork`, so every process has the same mark.
pub(crate) const fn process_mark() -> Option<u64> {
    Some(1)
}

/// Windows has no `fork`, so no socket needs a mark.
#[derive(Debug)]
pub(crate) enum CloseOnFork {}

impl CloseOnFork {
    pub(crate) const fn mark(_socket: &TcpStream) -> Option<Self> {
        None
    }
}

/// The name of this host, for people. Windows sets the variable for users and for services.
pub(crate) fn host_name() -> String {
    env::var("COMPUTERNAME").unwrap_or_else(|_| "windows".to_owned())
}

/// Whether the system has run out of a resource: sockets, ports, or memory.
pub(crate) fn is_shortage(error: &io::Error) -> bool {
    error.kind() == io::ErrorKind::OutOfMemory
        || matches!(error.raw_os_error(), Some(WSAEMFILE | WSAENOBUFS | WSAEADDRINUSE))
}

/// Makes a connection fail if its peer does not answer after this long without traffic. The time
/// limits of requests detect a peer that vanishes during a request.
pub(crate) fn notice_silence(stream: &TcpStream, limit: Duration) -> io::Result<()> {
    // Windows gives up after ten probes, so this interval makes them last `limit` in total.
    let probes = TcpKeepalive::new().with_time(limit).with_interval(limit / 10);
    SockRef::from(stream).set_tcp_keepalive(&probes)
}
