//! How a worker in Rust reaches the fenced counter on the lock's own servers.
//!
//! The worker stays at one server until a call fails there, and then tries the next. So after a
//! failover it lags behind the lock's client, and asks replicas and former primaries too.

use std::time::Duration;

use redis::aio::MultiplexedConnection;
use tenure::Lease;
use tokio::time::timeout;

pub(super) struct FencedCounter {
    ports: &'static [u16],
    /// Counts the servers that have failed.
    position: usize,
    connection: Option<MultiplexedConnection>,
}

impl FencedCounter {
    pub(super) fn at(ports: &'static [u16]) -> Self {
        Self { ports, position: 0, connection: None }
    }

    /// `None` if no server has allowed the read.
    pub(super) async fn read(&mut self, lease: &Lease) -> Option<u64> {
        for _ in self.ports {
            match timeout(LIMIT, self.read_here(lease)).await {
                Ok(Some(count)) => return Some(count),
                Ok(None) => self.move_on(),
                Err(_) => {
                    self.move_on();
                    break;
                }
            }
        }
        None
    }

    async fn read_here(&mut self, lease: &Lease) -> Option<u64> {
        if self.connection.is_none() {
            let port = *self.ports.get(self.position % self.ports.len())?;
            let client = redis::Client::open(("127.0.0.1", port)).ok()?;
            self.connection = client.get_multiplexed_async_connection().await.ok();
        }
        let mut get = redis::cmd("GET");
        get.arg(format!("{}:fenced", lease.key()));
        let count: Option<u64> = lease.read(self.connection.as_mut()?, &get).await.ok()?;
        Some(count.unwrap_or(0))
    }

    /// Also counts the commit, in the same step. A failover then forgets both or neither.
    pub(super) async fn commit(&mut self, lease: &Lease, count: u64) {
        let Some(connection) = &mut self.connection else { return };
        let mut writes = redis::pipe();
        writes.set(format!("{}:fenced", lease.key()), count);
        writes.incr(format!("{}:accepted", lease.key()), 1);
        if !matches!(timeout(LIMIT, lease.commit(connection, &writes)).await, Ok(Ok(()))) {
            self.move_on();
        }
    }

    fn move_on(&mut self) {
        self.position += 1;
        self.connection = None;
    }
}

/// A silent server delays the release by this time, which is small against that of a recovery.
const LIMIT: Duration = Duration::from_millis(400);
