//! What a check compares, and where.

use tenure_testkit::{Clock, Deployment, DeploymentBuilder, ServerKind, Setup, Tool};

/// The last release's command and today's.
#[derive(Clone, Debug)]
pub(crate) struct Versions {
    pub(crate) old: Tool,
    pub(crate) today: Tool,
}

impl Versions {
    /// The two commands, in both orders.
    pub(crate) fn both_ways(&self) -> [[&Tool; 2]; 2] {
        [[&self.old, &self.today], [&self.today, &self.old]]
    }

    /// One server of each kind, at which both versions can acquire locks at once, and the address.
    pub(crate) fn quorum(&self) -> (Deployment, String) {
        let quorum = quorum_opened_by(&self.old);
        let url = quorum.url();
        (quorum, url)
    }
}

/// One server of each kind, which this version has opened.
pub(crate) fn quorum_opened_by(tool: &Tool) -> Deployment {
    let quorum = Deployment::start(Setup::Quorum(ServerKind::ALL.len()));
    tool.run(&quorum.url(), "init").code(0);
    quorum
}

/// Starts servers whose clock stands still, so that no grant runs out however busy the host is.
pub(crate) fn frozen(builder: DeploymentBuilder) -> Deployment {
    let clock = Clock::new();
    let servers = builder.clock(clock.clone()).start();
    clock.freeze();
    servers
}

pub(crate) fn frozen_server(kind: ServerKind) -> Deployment {
    frozen(Deployment::builder(Setup::Server).kind(kind))
}
