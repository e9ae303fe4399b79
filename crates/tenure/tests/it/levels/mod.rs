//! Servers and proxies that offer less than Redis: what still works there, and what does not.

mod found;
mod restrictions;
mod services;
mod waiting;

use std::{sync::OnceLock, time::Duration};

use tenure::{LockOptions, blocking::Client};
use tenure_testkit::Twemproxy;

pub(crate) use self::restrictions::Restriction;
use crate::{secs, servers};

/// The locks are held for longer, and a busy machine must not lose them.
const TTL: Duration = secs(2);

fn connect(url: &str) -> Client {
    Client::connect(url).unwrap()
}

fn options() -> LockOptions {
    LockOptions::new().ttl(TTL)
}

/// The address of the shared server behind twemproxy.
pub(crate) fn twemproxy() -> String {
    static PROGRAM: OnceLock<Twemproxy> = OnceLock::new();
    PROGRAM.get_or_init(|| Twemproxy::before(servers::any()).expect(servers::NO_TWEMPROXY)).url()
}
