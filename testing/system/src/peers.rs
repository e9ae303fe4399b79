//! The libraries beside tenure.

use std::env;
use std::process::Command;
use std::thread::{self, ScopedJoinHandle};
use std::time::Duration;

use tenure_testkit::Server;

use crate::Trouble;
use crate::program::{Program, ports};
use crate::toolchains::{Toolchain, program};

/// A library, with a program in `testing/drivers/` that uses it.
#[derive(Clone, Copy, Debug)]
#[non_exhaustive]
pub struct Peer {
    /// As in the arguments of its program.
    pub name: &'static str,
    pub(crate) toolchain: Toolchain,
    /// What its lock is on the server.
    pub kind: PeerKind,
    /// Whether it renews a held lock by itself.
    pub renews: bool,
    /// Whether its program offers a semaphore and a read-write lock.
    pub has_shares: bool,
    /// The name of its package.
    package: &'static str,
    /// The command line of its program, if that is not the one of its language.
    own_program: Option<&'static str>,
}

impl Peer {
    /// Starts its program.
    ///
    /// # Errors
    /// Those of the operating system.
    pub fn start(&self, servers: &[Server], ttl: Duration) -> Result<Program, Trouble> {
        Program::start(self.name, self.command(), &ports(servers), ttl)
    }

    /// The command that starts its program, without the arguments.
    #[must_use]
    pub fn command(&self) -> Command {
        program(self.own_program.unwrap_or_else(|| self.toolchain.start_command()))
    }

    /// Whether it is a library for Rust.
    #[must_use]
    pub fn is_rust(&self) -> bool {
        self.toolchain == Toolchain::Rust
    }

    /// Whether it is a library for Python.
    #[must_use]
    pub fn is_python(&self) -> bool {
        self.toolchain == Toolchain::Python
    }

    /// Whether it is a library for Go.
    #[must_use]
    pub fn is_go(&self) -> bool {
        self.toolchain == Toolchain::Go
    }

    /// Whether it is a library for Node.js.
    #[must_use]
    pub fn is_node(&self) -> bool {
        self.toolchain == Toolchain::Node
    }

    /// The version of the library, or of the client of a lock that is written by hand.
    ///
    /// # Errors
    /// If it cannot be read in the files of its program.
    pub fn version(&self) -> Result<String, Trouble> {
        self.toolchain.version(self.package)
    }

    /// Whether its runtime compiles the code while it runs, and is slow until then.
    #[must_use]
    pub fn has_jit(&self) -> bool {
        matches!(self.toolchain, Toolchain::Java | Toolchain::Node)
    }

    const fn renewing(self) -> Self {
        Self { renews: true, ..self }
    }

    const fn with_shares(self) -> Self {
        Self { has_shares: true, ..self }
    }

    const fn with_program(self, line: &'static str) -> Self {
        Self { own_program: Some(line), ..self }
    }
}

/// What the lock of a library is on the server.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum PeerKind {
    /// Sets a string on one server, as tenure does.
    Single,
    /// The same, or on a majority of several servers.
    Quorum,
    /// Sets a string on one server, but waits on a list that only its own releases write.
    OwnList,
    /// Its lock is a hash, and no string.
    Hash,
}

/// All peers, in the order of the matrix.
const PEERS: [Peer; 15] = [
    peer("go-zero", Toolchain::Go, PeerKind::Single, "github.com/zeromicro/go-zero")
        .with_program("target/interop/go-zero"),
    GO_REDIS,
    peer("redislock", Toolchain::Go, PeerKind::Single, "github.com/bsm/redislock"),
    peer("rueidislock", Toolchain::Go, PeerKind::Single, "github.com/redis/rueidis").renewing(),
    REDSYNC,
    peer("ioredis", Toolchain::Node, PeerKind::Single, "ioredis"),
    peer("redlock", Toolchain::Node, PeerKind::Quorum, "redlock"),
    peer("sesamecare-redlock", Toolchain::Node, PeerKind::Single, "@sesamecare-oss/redlock"),
    REDIS_PY,
    peer("redis-py-asyncio", Toolchain::Python, PeerKind::Single, "redis").with_program(
        "target/interop/python/bin/python -B testing/drivers/python/redis_asyncio.py",
    ),
    peer("python-redis-lock", Toolchain::Python, PeerKind::OwnList, "python-redis-lock"),
    peer("redis-rs", Toolchain::Rust, PeerKind::Single, "redis"),
    peer("rlock", Toolchain::Rust, PeerKind::Single, "rlock").renewing(),
    peer("rslock", Toolchain::Rust, PeerKind::Quorum, "rslock"),
    REDISSON,
];

const GO_REDIS: Peer =
    peer("go-redis", Toolchain::Go, PeerKind::Single, "github.com/redis/go-redis/v9");
pub(crate) const REDSYNC: Peer =
    peer("redsync", Toolchain::Go, PeerKind::Quorum, "github.com/go-redsync/redsync/v4");
pub(crate) const REDIS_PY: Peer = peer("redis-py", Toolchain::Python, PeerKind::Single, "redis");
const REDISSON: Peer =
    peer("redisson", Toolchain::Java, PeerKind::Hash, "redisson").renewing().with_shares();

// The matrix leaves these two variants out.
pub(crate) const WATCHDOG: Peer = Peer { name: "watchdog", ..GO_REDIS }.renewing();
pub(crate) const REDISSON_FENCED: Peer = Peer { name: "redisson-fenced", ..REDISSON }.with_program(
    // Two dozen start, and each makes few calls, so a quick start matters more than optimized code.
    "java -XX:TieredStopAtLevel=1 -XX:+UseSerialGC \
     -cp 'target/interop/java/classes:target/interop/java/dependency/*' Main",
);

/// Only the test of the manual's migration tables runs these.
pub(crate) const ONLY_IN_MIGRATION: [Peer; 5] = [
    WATCHDOG,
    peer("redis-semaphore", Toolchain::Node, PeerKind::Single, "redis-semaphore").renewing(),
    peer("pottery", Toolchain::Python, PeerKind::Quorum, "pottery"),
    peer("django-redis", Toolchain::Python, PeerKind::Single, "django-redis"),
    Peer { name: "redisson-leased", renews: false, ..REDISSON_FENCED },
];

const fn peer(
    name: &'static str,
    toolchain: Toolchain,
    kind: PeerKind,
    package: &'static str,
) -> Peer {
    Peer { name, toolchain, kind, renews: false, has_shares: false, package, own_program: None }
}

/// The peers with these names; all without names.
///
/// # Errors
/// For an unknown name.
pub fn named(names: &[String]) -> Result<Vec<Peer>, Trouble> {
    if names.is_empty() {
        return Ok(PEERS.to_vec());
    }
    let find = |name: &String| {
        let known = || PEERS.map(|peer| peer.name).join(", ");
        let found = PEERS.into_iter().find(|peer| peer.name == name);
        found.ok_or_else(|| format!("no peer {name:?}; there are {}", known()).into())
    };
    names.iter().map(find).collect()
}

/// Builds the programs, and names the peers that it leaves out because they cannot run.
///
/// # Errors
/// If no peer can run, or if `CI` is set and one cannot.
pub fn built(mut peers: Vec<Peer>) -> Result<Vec<Peer>, Trouble> {
    let mut needed = Toolchain::ALL.to_vec();
    needed.retain(|toolchain| peers.iter().any(|peer| peer.toolchain == *toolchain));
    let built: Vec<_> = thread::scope(|scope| {
        let builds: Vec<_> = needed.iter().map(|one| scope.spawn(|| one.build())).collect();
        builds.into_iter().map(ScopedJoinHandle::join).collect()
    });
    for (toolchain, built) in needed.into_iter().zip(built) {
        let Err(why) = built.map_err(|_| "the harness panicked")? else { continue };
        let left_out = peers.extract_if(.., |peer| peer.toolchain == toolchain);
        let names = Vec::from_iter(left_out.map(|peer| peer.name)).join(", ");
        if env::var_os("CI").is_some() {
            return Err(format!("cannot run {names}: {why}").into());
        }
        // The summary of `cargo xtask ci` repeats such a line.
        println!("NOT CHECKED: {names}: {why}");
    }
    if peers.is_empty() { Err("no peer can run".into()) } else { Ok(peers) }
}

#[cfg(test)]
mod tests {
    use super::{PEERS, named};

    #[test]
    fn every_version_is_known() {
        for peer in PEERS {
            let version = peer.version().unwrap();
            assert!(version.starts_with(|c: char| c.is_ascii_digit()), "{} {version}", peer.name);
        }
    }

    #[test]
    fn peers_are_chosen_by_name() {
        let names = |names: &[&str]| -> Vec<String> { names.iter().map(|n| (*n).into()).collect() };
        let chosen = named(&names(&["redlock", "go-zero"])).unwrap();
        assert_eq!(chosen.iter().map(|peer| peer.name).collect::<Vec<_>>(), ["redlock", "go-zero"]);
        assert_eq!(named(&[]).unwrap().len(), PEERS.len());
        assert!(named(&names(&["go-zero", "--quik"])).unwrap_err().to_string().contains("--quik"));
    }
}
