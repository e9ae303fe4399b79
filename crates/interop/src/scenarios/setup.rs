//! The setups of servers in which the scenarios run.

use tenure_testkit::{Clock, Server, ServerKind};

/// A way to deploy servers.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Setup {
    OneServer,
}

impl Setup {
    pub(super) const ALL: &[Self] = &[Self::OneServer];

    pub(super) fn name(self) -> &'static str {
        match self {
            Self::OneServer => "one server",
        }
    }

    /// Starts servers that have this wall clock.
    pub(super) fn start(self, clock: Clock) -> Box<dyn Deployed> {
        let kind = ServerKind::any();
        match self {
            Self::OneServer => Box::new(Server::builder(kind).tcp().clock(clock).start()),
        }
    }
}

/// The running servers of a setup.
pub(super) trait Deployed: Sync {
    /// The address for clients.
    fn url(&self) -> String;

    /// The server that has this key.
    fn primary_of(&self, key: &str) -> &Server;
}

impl Deployed for Server {
    fn url(&self) -> String {
        Self::url(self)
    }

    fn primary_of(&self, _: &str) -> &Server {
        self
    }
}
