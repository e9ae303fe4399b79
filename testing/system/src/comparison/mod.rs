//! Puts other libraries and tenure through the same faults, and prints what happened. It judges no
//! promise. `testing/drivers/README.md` describes the method.

mod trial;
mod work;

use std::path::Path;
use std::process::Command;
use std::thread;
use std::time::Duration;

use tenure_testkit::{Server, ServerKind};

use self::trial::{Fault, Trial};
use self::work::{Notice, Probe, TTL};
use crate::history::{Figures, Micros, seconds};
use crate::peers::{self, Peer, REDIS_PY, REDISSON_FENCED, REDSYNC, WATCHDOG};
use crate::{OwnClient, Trouble, build_go_program, installed};

/// A library, and how an application uses it.
#[derive(Clone, Copy, Debug)]
struct Library {
    label: &'static str,
    driver: Driver,
    probe: Probe,
}

#[derive(Clone, Copy, Debug)]
enum Driver {
    Peer(Peer),
    Own(OwnClient),
    /// With `replicas=0`, and so only in the failover.
    Unreplicated(OwnClient),
}

const LIBRARIES: [Library; 11] = [
    Library::new("watchdog", Driver::Peer(WATCHDOG), Probe::Never),
    Library::new("redsync", Driver::Peer(REDSYNC), Probe::Extend),
    Library::new("redis-py", Driver::Peer(REDIS_PY), Probe::Extend),
    Library::new("Redisson", Driver::Peer(REDISSON_FENCED), Probe::Never),
    Library::new("Redisson, polled", Driver::Peer(REDISSON_FENCED), Probe::Poll),
    Library::new("tenure, Rust", Driver::Own(OwnClient::Rust), Probe::Check),
    Library::new("tenure, Python", Driver::Own(OwnClient::Python), Probe::Check),
    Library::new("tenure, Go", Driver::Own(OwnClient::Go), Probe::Check),
    Library::new("tenure, Rust, `replicas=0`", Driver::Unreplicated(OwnClient::Rust), Probe::Check),
    Library::new(
        "tenure, Python, `replicas=0`",
        Driver::Unreplicated(OwnClient::Python),
        Probe::Check,
    ),
    Library::new("tenure, Go, `replicas=0`", Driver::Unreplicated(OwnClient::Go), Probe::Check),
];

impl Library {
    const fn new(label: &'static str, driver: Driver, probe: Probe) -> Self {
        Self { label, driver, probe }
    }

    fn has_tokens(self) -> bool {
        !matches!(self.driver, Driver::Peer(peer) if peer.name != REDISSON_FENCED.name)
    }

    fn ignores_replicas(self) -> bool {
        matches!(self.driver, Driver::Unreplicated(_))
    }

    fn name_and_command(self, python: &Path) -> Result<(&'static str, Command), Trouble> {
        match self.driver {
            Driver::Peer(peer) => Ok((peer.name, peer.command())),
            Driver::Own(own) | Driver::Unreplicated(own) => Ok((own.name(), own.command(python)?)),
        }
    }
}

/// Runs every library under every fault, and prints the table.
///
/// # Errors
/// If a driver cannot be built, or fails before its fault.
pub fn run() -> Result<(), Trouble> {
    installed::ensure_python_package()?;
    let python = installed::python()?;
    let peers = [WATCHDOG, REDSYNC, REDIS_PY, REDISSON_FENCED];
    if peers::built(peers.into())?.len() < peers.len() {
        return Err("the comparison needs all its libraries".into());
    }
    build_go_program()?;

    // Starting programs takes the processors, so no trial runs meanwhile.
    let mut trials = Vec::new();
    for fault in Fault::ALL {
        let mut libraries = LIBRARIES.to_vec();
        libraries.retain(|library| fault == Fault::Failover || !library.ignores_replicas());
        trials.extend(staggered(libraries, |library| Trial::prepare(fault, library, &python))?);
    }
    let (rows, delays): (Vec<_>, Vec<_>) = staggered(trials, Trial::run)?.into_iter().unzip();
    println!("{}\n\n{HEADER}\n{}", versions()?, rows.join("\n"));
    let delay = delays.into_iter().max().unwrap_or_default();
    println!("\nThe host delayed the work by at most {} ms at a time.", delay.as_millis());
    Ok(())
}

/// Runs tasks concurrently. They begin one by one, so that their busy moments do not coincide.
fn staggered<T: Send, R: Send>(
    items: Vec<T>,
    task: impl Fn(T) -> Result<R, Trouble> + Sync,
) -> Result<Vec<R>, Trouble> {
    thread::scope(|scope| {
        let mut threads = Vec::new();
        for item in items {
            threads.push(scope.spawn(|| task(item)));
            thread::sleep(Duration::from_millis(300));
        }
        threads.into_iter().map(|thread| thread.join().map_err(|_| "a trial panicked")?).collect()
    })
}

fn versions() -> Result<String, Trouble> {
    let info = Server::start(SERVER).cmd(&["INFO", "server"]);
    let mut lines = info.text().unwrap_or_default().lines();
    let server = lines.find_map(|line| line.strip_prefix("redis_version:"));
    Ok(format!(
        "Redis {}; watchdog on go-redis {}, redsync {}, redis-py {}, Redisson {}, tenure {}. \
         The TTL is {} s.",
        server.ok_or("the server reports no version")?,
        WATCHDOG.version()?,
        REDSYNC.version()?,
        REDIS_PY.version()?,
        REDISSON_FENCED.version()?,
        env!("CARGO_PKG_VERSION"),
        TTL.as_secs(),
    ))
}

const SERVER: ServerKind = ServerKind::Redis88;

const HEADER: &str = "| fault | library | overlap, s | holder told after, s | lost updates \
    | lost with fencing | writes rejected | lock unused, s |\n\
    |---|---|---:|---:|---:|---:|---:|---:|";

/// `since` is the time of the fault.
fn row(fault: Fault, library: Library, figures: &Figures, notice: Notice, since: Micros) -> String {
    let time = |length| format!("{:.1}", seconds(length));
    let after = |at: Micros| time(at.saturating_sub(since));
    let fenced = |count: usize| match library.has_tokens() {
        true => count.to_string(),
        false => "no token".to_owned(),
    };
    let overlap = match figures.overlaps {
        0 => "none".to_owned(),
        _ => format!("{:.2}", seconds(figures.longest_overlap)),
    };
    let told = match notice {
        Notice::NoLoss => "no loss".to_owned(),
        Notice::NoGrant => "no grant".to_owned(),
        Notice::AtWork(at) => after(at),
        Notice::AtRelease(at) => format!("{}, at release", after(at)),
        Notice::StillBlocked(at) => format!("> {}, call blocks", after(at)),
    };
    // One of the two was still waiting at the end.
    let more_than = if figures.holds < 2 { "> " } else { "" };
    format!(
        "| {} | {} | {overlap} | {told} | {} | {} | {} | {more_than}{} |",
        fault.name(),
        library.label,
        figures.lost_updates,
        fenced(figures.lost_fenced_updates),
        fenced(figures.refused_writes),
        time(figures.longest_stall),
    )
}

#[cfg(test)]
mod tests {
    use super::{Fault, Figures, LIBRARIES, Notice, row};

    #[test]
    fn a_row_shows_nothing_unknown_as_zero() {
        let [watchdog, _, _, redisson, ..] = LIBRARIES;
        let none = Figures::default();
        let overlap =
            Figures { holds: 2, overlaps: 1, longest_overlap: 40_000, lost_updates: 3, ..none };
        assert_eq!(
            row(Fault::DeletedKey, watchdog, &overlap, Notice::AtRelease(3_500_000), 1_000_000),
            "| deleted key | watchdog | 0.04 | 2.5, at release | 3 | no token | no token | 0.0 |"
        );
        let stuck = Figures { holds: 1, longest_stall: 9_000_000, refused_writes: 4, ..none };
        assert_eq!(
            row(Fault::Failover, redisson, &stuck, Notice::StillBlocked(8_000_000), 0),
            "| failover | Redisson | none | > 8.0, call blocks | 0 | 0 | 4 | > 9.0 |"
        );
    }
}
