//! What a scenario works with: programs, servers, and the state of its locks.

use std::time::Duration;

use tenure::inspect::Inspection;
use tenure_testkit::{Deployment, PATIENCE, Proxy, Server, Setup, eventually};

use crate::program::Program;
use crate::{OwnClient, Trouble, installed};

/// Outlasts every scenario, so that no renewal is due and no lease ends by itself.
pub(super) const LONG_TTL: Duration = Duration::from_secs(3_600);

/// One run of a scenario.
pub(super) struct Scene<'a> {
    /// The client under test.
    client: OwnClient,
    servers: &'a Deployment,
    inspector: tenure::blocking::Client,
}

impl<'a> Scene<'a> {
    pub(super) fn new(client: OwnClient, servers: &'a Deployment) -> Result<Self, Trouble> {
        let inspector = tenure::blocking::Client::connect(&servers.url())?;
        if matches!(servers.setup(), Setup::Quorum(_)) {
            inspector.open_new(LONG_TTL)?;
        }
        Ok(Self { client, servers, inspector })
    }

    /// Starts a program of the client under test.
    pub(super) fn start(&self, ttl: Duration) -> Result<Program, Trouble> {
        self.start_at(&self.url(), ttl)
    }

    /// The same with a proxy before the primary of this key, or before each server of a quorum.
    pub(super) fn start_behind_proxies(&self, key: &str) -> Result<(Vec<Proxy>, Program), Trouble> {
        if matches!(self.servers.setup(), Setup::Server | Setup::Quorum(_)) {
            let proxies: Vec<_> = self.servers.servers().iter().map(Proxy::to).collect();
            let urls: Vec<_> = proxies.iter().map(Proxy::url).collect();
            return Ok((proxies, self.start_at(&urls.join(","), LONG_TTL)?));
        }
        let primary = self.primary_of(key);
        let proxy = Proxy::to(primary);
        // The client learns the primary's own address, and would go around the proxy.
        let port = primary.port().ok_or("no port")?;
        let mut program = self.start(LONG_TTL)?;
        program.expect(&format!("detour 127.0.0.1:{port} 127.0.0.1:{}", proxy.port()), "set")?;
        Ok((vec![proxy], program))
    }

    fn start_at(&self, url: &str, ttl: Duration) -> Result<Program, Trouble> {
        Program::start_at(self.client.name(), self.client.command(&installed::python()?)?, url, ttl)
    }

    /// Starts a program of any client.
    pub(super) fn start_other(&self, client: OwnClient) -> Result<Program, Trouble> {
        Program::start_at(
            client.name(),
            client.command(&installed::python()?)?,
            &self.url(),
            LONG_TTL,
        )
    }

    /// Starts a program that contends with the client under test.
    pub(super) fn start_rival(&self) -> Result<Program, Trouble> {
        self.start_other(OwnClient::Rust)
    }

    pub(super) fn url(&self) -> String {
        self.servers.url()
    }

    pub(super) fn primary_of(&self, key: &str) -> &Server {
        self.servers.primary_of(key)
    }

    pub(super) fn has_key(&self, key: &str) -> bool {
        self.primary_of(key).cmd(&["EXISTS", key]).int() == 1
    }

    pub(super) fn wait_for_waiters(&self, key: &str, count: usize) {
        self.wait_until(key, &format!("{count} are waiting"), |lock| lock.waiters.len() == count);
    }

    /// Waits until the servers have granted the lock once, even if that was undone since.
    pub(super) fn wait_for_grant(&self, key: &str) {
        self.wait_until(key, "the lock is granted", |lock| lock.last_number.is_some());
    }

    pub(super) fn wait_until_free(&self, key: &str) {
        if matches!(self.servers.setup(), Setup::Quorum(_)) {
            // An inspection overlooks a key at a minority.
            return self.servers.wait_until_none_has(key);
        }
        let is_free = |lock: &Inspection| lock.held.is_none() && lock.waiters.is_empty();
        self.wait_until(key, "nobody holds the lock or waits for it", is_free);
    }

    fn wait_until(&self, key: &str, what: &str, condition: impl Fn(&Inspection) -> bool) {
        let lock = self.inspector.lock(key);
        // On a busy host, an inspection may time out.
        eventually(PATIENCE, what, || lock.inspect().is_ok_and(|found| condition(&found)));
    }
}
