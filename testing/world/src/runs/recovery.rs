//! Checks that clients which have lived through trouble work as well as new ones.
//!
//! The servers and the network are healthy by then. A test shows that clients without any trouble
//! meet the same bounds.

use std::time::Duration;

use tenure::{LockGuard, LockOptions};

use super::{
    breach::{Breach, PATIENCE},
    maintenance::Standby,
    operated::LONG_TTL_MS,
    plan::key_name,
    program::is_denial,
};
use crate::{Client, Deployment, Setup, Task, now, sleep, timeout};

const FIRST_TRY: &str = "first try";
const KEEPS_LEASE: &str = "keeps its lease";
const NOTICES: &str = "notices a deleted key";
const NOTIFIED: &str = "is notified";
const TURN: &str = "gets its turn";

/// A few round trips, and on a quorum the random delay before an attempt.
const AT_ONCE: Duration = Duration::from_millis(50);

/// By then a waiter has joined its queue, and the key of a lease is tracked.
const SETTLED: Duration = Duration::from_millis(400);

pub(super) struct Examination<'a> {
    pub(super) deployment: &'a Deployment,
    pub(super) clients: &'a [Client],
    /// The examination's locks share the slot of this one.
    pub(super) key: usize,
}

/// A lease of the first client, and perhaps a wait of the second, which last through the trouble.
pub(super) struct Witness {
    guard: LockGuard,
    waiter: Option<Waiter>,
}

/// Releases the lock at once, and returns when it got it.
type Waiter = Task<Result<Duration, tenure::error::AcquireError>>;

impl Examination<'_> {
    /// Runs before the trouble.
    pub(super) async fn prepare(&self, standby: Standby) -> Option<Witness> {
        if standby == Standby::Idle {
            return None;
        }
        let key = self.key("witness");
        let guard = self.lock(0, &key).acquire().await.expect("healthy servers");
        let waiter = (standby == Standby::Waiting).then(|| self.wait(1, &key));
        Some(Witness { guard, waiter })
    }

    /// Runs some time after the trouble.
    pub(super) async fn run(&self, witness: Option<Witness>) -> Result<(), Breach> {
        // First, since any new request might repair what the client should have repaired by itself.
        if let Some(witness) = witness {
            self.check_witness(witness).await?;
        }
        for client in 0..self.clients.len() {
            let elsewhere = format!("{{{}}}try{client}", key_name(1 - self.key));
            drop(self.first_try(client, &elsewhere).await?);
            let guard = self.first_try(client, &self.key(&format!("try{client}"))).await?;
            self.check_deletion(client, guard).await?;
        }
        for client in 0..self.clients.len() {
            self.check_turn(client).await?;
        }
        Ok(())
    }

    async fn check_witness(&self, Witness { guard, waiter }: Witness) -> Result<(), Breach> {
        if let Err(loss) = guard.lease().ensure_held() {
            return Err(Breach::new(KEEPS_LEASE, format!("client0: {loss}")));
        }
        match waiter {
            None => self.check_deletion(0, guard).await,
            Some(waiter) if waiter.is_finished() => match waiter.await {
                Err(error) if is_denial(&error) => Ok(()),
                end => Err(Breach::new(PATIENCE, format!("client1's wait has ended: {end:?}"))),
            },
            Some(waiter) => self.check_hand_over(guard, 1, waiter).await.map(drop),
        }
    }

    /// A try must get a free lock, from the server that has its slot.
    async fn first_try(&self, client: usize, key: &str) -> Result<LockGuard, Breach> {
        let is_there = || self.deployment.servers_of(key).iter().any(|it| it.exists(key));
        let words = match self.lock(client, key).try_acquire().await {
            Ok(Some(guard)) if is_there() => return Ok(guard),
            Ok(Some(_)) => "it got the lock from the wrong server".to_owned(),
            Ok(None) => "it found the lock held".to_owned(),
            Err(error) => error.to_string(),
        };
        Err(Breach::new(FIRST_TRY, format!("client{client} has tried {key}: {words}")))
    }

    /// Promise 1.4, where servers track keys.
    async fn check_deletion(&self, client: usize, guard: LockGuard) -> Result<(), Breach> {
        if matches!(self.deployment.setup(), Setup::Proxy | Setup::OldProtocol | Setup::Quorum(_)) {
            return Ok(());
        }
        sleep(SETTLED).await;
        let key = guard.key();
        for server in self.deployment.servers_of(key.as_bytes()) {
            server.cmd(&[b"DEL", key.as_bytes()]);
        }
        match timeout(AT_ONCE, guard.lost()).await {
            Some(_) => Ok(()),
            None => Err(Breach::new(NOTICES, format!("client{client} still trusts {key}"))),
        }
    }

    /// The client waits for a rival's lock. Where there is a queue, the rival also waits behind it.
    async fn check_turn(&self, client: usize) -> Result<(), Breach> {
        let rival = (client + 1) % self.clients.len();
        let key = self.key(&format!("turn{client}"));
        let guard = self.first_try(rival, &key).await?;
        let waiter = self.wait(client, &key);
        sleep(SETTLED).await;
        if matches!(self.deployment.setup(), Setup::Proxy | Setup::Quorum(_)) {
            return self.check_hand_over(guard, client, waiter).await.map(drop);
        }
        let later = self.wait(rival, &key);
        sleep(AT_ONCE).await;
        let served = self.check_hand_over(guard, client, waiter).await?;
        if served_within(AT_ONCE, rival, later, &key).await? < served {
            return Err(Breach::new(TURN, format!("client{rival} has overtaken client{client}")));
        }
        Ok(())
    }

    /// Releases a lock, which its waiter must then get. Returns when it did.
    async fn check_hand_over(
        &self,
        guard: LockGuard,
        client: usize,
        waiter: Waiter,
    ) -> Result<Duration, Breach> {
        /// Behind a proxy, waiters poll (promise 6.2).
        const NEXT_POLL: Duration = Duration::from_secs(1);
        let key = guard.key().to_string();
        if let Err(error) = guard.release().await {
            return Err(Breach::new(FIRST_TRY, format!("a release has failed: {error}")));
        }
        let limit = if self.deployment.setup() == Setup::Proxy { NEXT_POLL } else { AT_ONCE };
        served_within(limit, client, waiter, &key).await
    }

    fn wait(&self, client: usize, key: &str) -> Waiter {
        let lock = self.lock(client, key);
        self.clients[client].start(async move { lock.acquire().await.map(|_guard| now()) })
    }

    /// With this TTL, no renewal or expiry makes up for a missing notification.
    fn lock(&self, client: usize, key: &str) -> tenure::Lock {
        let ttl = Duration::from_millis(LONG_TTL_MS);
        self.clients[client].lock(key).with_options(LockOptions::new().ttl(ttl).max_ttl(ttl))
    }

    fn key(&self, name: &str) -> String {
        format!("{{{}}}{name}", key_name(self.key))
    }
}

async fn served_within(
    limit: Duration,
    client: usize,
    waiter: Waiter,
    key: &str,
) -> Result<Duration, Breach> {
    let words = match timeout(limit, waiter).await {
        Some(Ok(served)) => return Ok(served),
        Some(Err(error)) => error.to_string(),
        None => format!("it still waits {limit:?} after the release"),
    };
    Err(Breach::new(NOTIFIED, format!("client{client} did not get {key}: {words}")))
}
