//! Sockets next to the store, on which clients are notified that it is their waiters' turn.
//!
//! A waiting client binds a socket in a directory next to the store. The kernel closes the socket
//! when the process ends, in whatever way, and keeps it open while the process is only frozen. So
//! connecting to it shows whether the client is alive, even from another container that mounts the
//! directory.
//!
//! Each socket is a Unix datagram socket in `FILE-waiters`, named after the client's channel.
//! Waiters read the store only for the queue poller's rare checks. A client that cannot bind a
//! socket polls, without joining the queue.

use std::{
    cell::OnceCell,
    fs, io,
    os::unix::net::UnixDatagram,
    path::{Path, PathBuf},
    time::Duration,
};

use tenure_core::{Channel, Notification};

use super::place;

/// The sockets of all waiting clients.
#[derive(Debug)]
pub(super) struct Sockets {
    directory: PathBuf,
}

/// The path of this client's socket. Dropping this value removes the socket's file.
#[derive(Debug)]
pub(super) struct OwnSocket(PathBuf);

impl OwnSocket {
    /// Whether others can find the socket. Somebody may have emptied the directory.
    pub(super) fn is_in_place(&self) -> bool {
        self.0.exists()
    }
}

impl Drop for OwnSocket {
    fn drop(&mut self) {
        // If this fails, other clients remove the file.
        _ = fs::remove_file(&self.0);
    }
}

impl Sockets {
    /// The sockets of the store in this file.
    pub(super) fn beside(file: &Path) -> Self {
        Self { directory: place::beside(file, "-waiters") }
    }

    /// The directory that contains the sockets.
    pub(super) fn directory(&self) -> &Path {
        &self.directory
    }

    /// Binds a socket for the channel.
    ///
    /// # Errors
    ///
    /// If the directory cannot be created or is not private, or if there are no resources for a
    /// socket. Waiters then have to poll.
    pub(super) fn bind(&self, channel: &Channel) -> io::Result<(OwnSocket, UnixDatagram)> {
        let name = name_of(channel).ok_or(io::ErrorKind::InvalidInput)?;
        place::make_private(&self.directory).map_err(io::Error::other)?;
        let open = Bound::new(&self.directory)?;
        self.sweep(&open);
        // Bind the socket under a temporary name, and rename it once it accepts connections.
        // Otherwise another client could take it for dead and remove it.
        let draft = format!("{DRAFT}{name}");
        let socket = UnixDatagram::bind(open.path(&draft))?;
        socket.set_nonblocking(true)?;
        let draft = self.directory.join(draft);
        let path = self.directory.join(name);
        place::give_owner(&draft, 0o600).map_err(io::Error::other)?;
        fs::rename(draft, &path)?;
        Ok((OwnSocket(path), socket))
    }

    /// Creates the `Probe` for one transaction, which checks whether clients are alive, and sends
    /// messages.
    pub(super) fn probe(&self) -> Probe<'_> {
        Probe { sockets: self, open: OnceCell::new() }
    }

    /// Removes some sockets of clients that have ended.
    fn sweep(&self, open: &Bound) {
        let entries = fs::read_dir(&self.directory).into_iter().flatten().flatten();
        for entry in entries.take(MAX_SWEPT) {
            let name = entry.file_name();
            let is_draft = name.as_encoded_bytes().starts_with(DRAFT.as_bytes());
            let is_recent = || {
                let made = entry.metadata().and_then(|metadata| metadata.modified());
                made.is_ok_and(|made| made.elapsed().is_ok_and(|age| age < MAX_DRAFT))
            };
            if !(is_draft && is_recent()) && open.is_dead(&name) {
                _ = fs::remove_file(entry.path());
            }
        }
    }
}

/// Checks during a transaction whether clients are alive, and sends messages after it.
#[derive(Debug)]
pub(super) struct Probe<'a> {
    sockets: &'a Sockets,
    /// The sockets' directory. It is opened at the first use, since most transactions do not need
    /// it.
    open: OnceCell<Option<Bound>>,
}

impl Probe<'_> {
    /// Whether the client of this channel is alive. A frozen process counts as alive, so it delays
    /// the other waiters until the grant that is handed to it expires.
    pub(super) fn is_there(&self, channel: &Channel) -> bool {
        let (Some(name), Some(open)) = (name_of(channel), self.open()) else { return false };
        if open.is_dead(name) {
            _ = fs::remove_file(self.sockets.directory.join(name));
            return false;
        }
        true
    }

    /// Sends a message, which is lost if the receiver's socket is full. To make up for that, a
    /// receiver wakes all its waiters after it has read enough messages in a row to have filled its
    /// socket.
    pub(super) fn send(&self, notification: &Notification) {
        if let (Some(name), Some(open)) = (name_of(notification.to()), self.open()) {
            _ = open.socket.send_to(notification.text().as_bytes(), open.path(name));
        }
    }

    fn open(&self) -> Option<&Bound> {
        let open = || {
            place::check_private(&self.sockets.directory).ok()?;
            Bound::new(&self.sockets.directory).ok()
        };
        self.open.get_or_init(open).as_ref()
    }
}

/// The directory, and a socket to connect and send from.
#[derive(Debug)]
struct Bound {
    directory: place::Directory,
    socket: UnixDatagram,
}

impl Bound {
    fn new(directory: &Path) -> io::Result<Self> {
        let directory = place::Directory::open(directory)?;
        let socket = UnixDatagram::unbound()?;
        socket.set_nonblocking(true)?;
        Ok(Self { directory, socket })
    }

    fn path(&self, name: impl AsRef<Path>) -> PathBuf {
        self.directory.short_path(name.as_ref())
    }

    fn is_dead(&self, name: impl AsRef<Path>) -> bool {
        use io::ErrorKind as Kind;
        // Only a refused connection or a missing file shows that the client is dead. Other errors
        // come from this process, such as a lack of descriptors.
        let connected = self.socket.connect(self.path(name)).map_err(|error| error.kind());
        matches!(connected, Err(Kind::ConnectionRefused | Kind::NotFound))
    }
}

/// The name of a client's socket: the random part of its channel.
fn name_of(channel: &Channel) -> Option<&str> {
    let name = std::str::from_utf8(channel.as_bytes()).ok()?.strip_prefix("tenure:")?;
    let is_random = name.len() == 16 && name.bytes().all(|byte| byte.is_ascii_hexdigit());
    is_random.then_some(name)
}

/// The prefix of a socket's name until it accepts connections.
const DRAFT: &str = ".";

/// How long a socket may keep its temporary name before a sweep may remove it. This is generous,
/// since only three system calls lie between binding and renaming.
const MAX_DRAFT: Duration = Duration::from_secs(60);

/// The most sockets that one sweep checks. Each check takes a few microseconds, and the next client
/// that waits sweeps again.
const MAX_SWEPT: usize = 64;

#[cfg(test)]
mod tests {
    use tenure_testkit::TempDir;

    use super::*;

    fn channel(number: u64) -> Channel {
        Channel::new(number)
    }

    #[test]
    fn a_client_is_present_while_its_socket_is_and_receives_messages() {
        let directory = TempDir::new();
        let directory = directory.path();
        let sockets = Sockets::beside(&directory.join("locks.db"));
        assert!(!sockets.probe().is_there(&channel(7)), "there is no directory yet");
        let (own, socket) = sockets.bind(&channel(7)).unwrap();
        let probe = sockets.probe();
        assert!(probe.is_there(&channel(7)) && !probe.is_there(&channel(8)));
        assert!(!probe.is_there(&Channel::named("tenure:../../passwd")));
        let notification = Notification::Free { to: channel(7) };
        probe.send(&notification);
        let mut buffer = [0; 64];
        let length = socket.recv(&mut buffer).unwrap();
        assert_eq!(&buffer[..length], notification.text().as_bytes());
        assert!(own.is_in_place());
        drop(socket);
        assert!(!sockets.probe().is_there(&channel(7)), "it is closed");
        assert!(!own.is_in_place(), "its file is removed");
    }

    #[test]
    fn a_client_that_binds_a_socket_removes_those_of_ended_clients() {
        let directory = TempDir::new();
        let directory = directory.path();
        let sockets = Sockets::beside(&directory.join("locks.db"));
        let (alive, _socket) = sockets.bind(&channel(1)).unwrap();
        let (dead, socket) = sockets.bind(&channel(2)).unwrap();
        let dead = std::mem::ManuallyDrop::new(dead);
        drop(socket);
        let _third = sockets.bind(&channel(3)).unwrap();
        assert!(alive.is_in_place() && !dead.is_in_place());
    }
}
