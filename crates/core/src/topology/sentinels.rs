//! What a sentinel says about the primary.

use super::{
    HostPort,
    host_port::{field, text},
};
use crate::script::Answer;

/// The primary that one sentinel names.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
#[expect(clippy::exhaustive_structs, reason = "an opinion is these two things")]
pub struct Opinion {
    /// The configuration epoch, which each failover raises.
    pub epoch: u64,
    /// The primary.
    pub primary: HostPort,
}

impl Opinion {
    /// Whether `other` may just be outdated: it differs from this opinion, and its epoch is not
    /// later. An equal epoch is included, since a sentinel that learns of a failover between our
    /// two commands reports the new primary with the old epoch.
    #[must_use]
    pub fn supersedes(&self, other: &Self) -> bool {
        other.epoch <= self.epoch && other != self
    }

    /// Parses the replies to `SENTINEL MASTER`, as a list of names and values, and to
    /// `SENTINEL GET-MASTER-ADDR-BY-NAME` after it.
    ///
    /// The address is taken from the second reply, although the first has one too. For a second,
    /// the sentinel that leads a failover still gives the old address in the first reply, together
    /// with the new epoch.
    #[must_use]
    pub fn read(master: &Answer, address: &Answer) -> Option<Self> {
        let epoch = text(field(master, "config-epoch")?)?.parse().ok()?;
        let Answer::Array(address) = address else { return None };
        let [host, port] = &address[..] else { return None };
        Some(Self { epoch, primary: HostPort::read(text(host)?, port)? })
    }
}
