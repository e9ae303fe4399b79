//! Faults on request, to test what a program does when it loses a lock.
//!
//! The functions work with every client, async or [`blocking`]: of one server, of several, or of
//! `memory://`. They affect only the client that they are given. The feature `testing` belongs in
//! `[dev-dependencies]`:
//!
//! ```toml
//! [dev-dependencies]
//! tenure = { version = "0.2", features = ["testing"] }
//! ```
//!
//! ```
//! # fn main() -> Result<(), Box<dyn std::error::Error>> {
//! let client = tenure::blocking::Client::connect("memory://")?;
//! let guard = client.lock("stock").acquire()?;
//! tenure::testing::lose(&client, "stock");
//! assert_eq!(guard.lost(), tenure::error::LossReason::Gone);
//! # Ok(())
//! # }
//! ```
//!
//! An outage ends a lease, too, when its TTL has passed. A short TTL makes such a test fast:
//!
//! ```
//! use std::time::Duration;
//! use tenure::{LockOptions, blocking::Client, testing, error::LossReason};
//!
//! # fn main() -> Result<(), Box<dyn std::error::Error>> {
//! let client = Client::connect("memory://")?;
//! let options = LockOptions::new().ttl(Duration::from_millis(200));
//! let guard = client.lock("stock").with_options(options).acquire()?;
//! testing::stall(&client);
//! // The reason is `Paused` if the host has stalled this process meanwhile.
//! assert!(matches!(guard.lost(), LossReason::Expired | LossReason::Paused { .. }));
//! testing::restore(&client);
//! assert!(client.lock("stock").acquire().is_ok());
//! # Ok(())
//! # }
//! ```

use crate::{
    Client, LockOptions,
    blocking::{self, block_on},
    engine::Command,
    error::NodeErrorKind,
    node::Fault,
};

impl AsRef<Self> for Client {
    fn as_ref(&self) -> &Self {
        self
    }
}

/// Takes a lock away: deletes its key, and makes this client check its leases at once.
///
/// When this returns, the `lost()` of the client's guard is resolved, with
/// [`LossReason::Gone`](crate::LossReason::Gone) if the lock is free, or with
/// [`LossReason::Taken`](crate::LossReason::Taken) if the next waiter has it.
///
/// # Panics
///
/// If nobody holds the lock, or the servers do not answer.
#[track_caller]
pub fn lose(client: &impl AsRef<Client>, key: impl AsRef<[u8]>) {
    let client = client.as_ref();
    let lock = blocking::Client::from(client.clone()).lock(key);
    match lock.with_options(LockOptions::new().overwrite_data(true)).force_release() {
        Ok(Some(_)) => {}
        Ok(None) => panic!("nobody holds {lock:?}"),
        Err(error) => panic!("{error}"),
    }
    block_on(client.engine().ask(|reply| Command::CheckLeases { reply }));
}

/// Leaves all requests of this client unanswered until [`restore`], like a server that hangs or a
/// network that loses everything.
pub fn stall(client: &impl AsRef<Client>) {
    set(client, Some(Fault::Stalled));
}

/// Makes all requests of this client fail with an error of this kind until [`restore`]: for
/// example, [`NodeErrorKind::ReadOnly`] after a failover, or [`NodeErrorKind::Denied`].
pub fn refuse(client: &impl AsRef<Client>, kind: NodeErrorKind) {
    set(client, Some(Fault::Refused(kind)));
}

/// Ends [`stall`] and [`refuse`]. A request that is already stalled still times out. The client
/// then repeats a renewal, a release or a waiting call's attempt, but a single try fails.
pub fn restore(client: &impl AsRef<Client>) {
    set(client, None);
}

fn set(client: &impl AsRef<Client>, fault: Option<Fault>) {
    client.as_ref().engine().send(Command::SetFault(fault));
}
