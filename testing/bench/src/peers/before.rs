//! Our clients as another build has them. Their figures are printed, but never saved.

use std::env;
use std::process::Command;

use tenure_system::OwnClient;

#[derive(Clone, Copy, Debug)]
pub(super) struct Before {
    pub(super) client: OwnClient,
    /// Of its side.
    pub(super) name: &'static str,
    /// The environment variable with the path of its program.
    variable: &'static str,
}

impl Before {
    pub(super) const ALL: [Self; 2] = [
        Self { client: OwnClient::Rust, name: "tenure-before", variable: "TENURE_BEFORE_RUST" },
        Self { client: OwnClient::Go, name: "tenure-go-before", variable: "TENURE_BEFORE_GO" },
    ];

    pub(super) fn named(side: &str) -> Option<Self> {
        Self::ALL.into_iter().find(|before| before.name == side)
    }

    /// `None` unless its variable is set.
    pub(super) fn command(self) -> Option<Command> {
        env::var_os(self.variable).map(Command::new)
    }
}
