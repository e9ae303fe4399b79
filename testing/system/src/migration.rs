//! The manual's translations of other libraries' locks, each beside the real library and a rival.
//!
//! The old lock and its port have a key each. The port takes each step after the old lock, so a rival
//! that gets the port's key must find the old one free. Each row also runs with a port that has waited
//! for its lock, and that then pauses.

use std::thread;
use std::time::Duration;

use rustix::process::Signal;
use tenure_testkit::{Server, ServerKind};

use crate::peers::{ONLY_IN_MIGRATION, Peer, PeerKind, built, named};
use crate::program::Program;
use crate::runs::wait_until;
use crate::{OwnClient, Trouble, build_go_program, cases, installed};

/// Takes `[FILTER]`.
///
/// # Errors
/// If a library's program cannot be built.
pub fn run(args: &[String]) -> Result<bool, Trouble> {
    let filter = args.first().map_or("", String::as_str);
    let mut peers = [named(&[])?, ONLY_IN_MIGRATION.to_vec()].concat();
    let name = |peer: &Peer, usage: Usage| format!("migration::{}::{usage:?}", peer.name);
    peers.retain(|peer| Usage::of(peer).iter().any(|usage| name(peer, *usage).contains(filter)));
    build_go_program()?;
    let mut trials = Vec::new();
    for peer in built(peers)? {
        for &usage in Usage::of(&peer) {
            for start in [Start::Free, Start::AfterWait, Start::PausedAfterWait] {
                let check = move || Ok(check(peer, usage, start).map_err(|it| it.to_string())?);
                trials.push(cases::new(format!("{}::{start:?}", name(&peer, usage)), check));
            }
        }
    }
    // They mostly wait.
    cases::run(trials, filter, 4)
}

/// The rows of "Keeping the old lock's meaning" in `docs/migrating.md`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Usage {
    FixedLease,
    Heartbeat,
    CoolDown,
    PassedToken,
    Renewed,
}

impl Usage {
    fn of(peer: &Peer) -> &'static [Self] {
        if peer.renews {
            return &[Self::Renewed];
        }
        if peer.kind == PeerKind::Hash {
            // Redisson cannot extend a lock, and its holder is a thread, not a token.
            return &[Self::FixedLease, Self::CoolDown];
        }
        &[Self::FixedLease, Self::Heartbeat, Self::CoolDown, Self::PassedToken]
    }
}

/// How the port gets its lock.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Start {
    Free,
    AfterWait,
    /// It is stopped at once, for longer than a provisional grant.
    PausedAfterWait,
}

fn check(peer: Peer, usage: Usage, start: Start) -> Result<(), Trouble> {
    let server = Server::builder(ServerKind::any()).tcp().start();
    let mut old = peer.start(std::slice::from_ref(&server), TTL)?;
    let mut port = start_port(peer, usage, &server)?;
    let old_key = format!("{}{OLD}", prefix_of(peer));
    if start == Start::Free {
        old.expect(&format!("try {OLD}"), "held")?;
        port.expect(&format!("try {PORT}"), "held")?;
    } else {
        let mut predecessor = start_port(peer, Usage::Renewed, &server)?;
        predecessor.expect(&format!("try {PORT}"), "held")?;
        port.expect(&format!("start {PORT}"), "started")?;
        wait_until("the port waits", || exists(&server, &format!("{{{PORT}}}:tenure.queue")));
        old.expect(&format!("try {OLD}"), "held")?;
        predecessor.expect(&format!("release {PORT}"), "released")?;
        port.expect(&format!("join {PORT}"), "held")?;
    }
    if start == Start::PausedAfterWait {
        port.signal(Signal::STOP);
        thread::sleep(PAUSE);
        port.signal(Signal::CONT);
        if rival_enters(&server) {
            return Err(TOO_EARLY.into());
        }
    }
    if !exists(&server, &old_key) {
        return Err(format!("the old lock's key is not {old_key}").into());
    }
    match usage {
        Usage::FixedLease => {}
        Usage::Heartbeat | Usage::Renewed => {
            server.cmd(&["SET", WORK, "1", "PX", &(TTL * 3 / 2).as_millis().to_string()]);
            while exists(&server, WORK) {
                old.expect(&format!("extend {OLD}"), "extended")?;
                let (order, answer) = if usage == Usage::Renewed {
                    ("check", "held")
                } else {
                    ("extend", "extended")
                };
                port.expect(&format!("{order} {PORT}"), answer)?;
                thread::sleep(TTL / 20);
            }
            if usage == Usage::Renewed {
                return if rival_enters(&server) { Err(TOO_EARLY.into()) } else { Ok(()) };
            }
        }
        Usage::CoolDown => {
            port.ask(&format!("detach {PORT}"))?;
            port.finish()?;
        }
        Usage::PassedToken => {
            let token = port.ask(&format!("detach {PORT}"))?;
            port.finish()?;
            start_port(peer, usage, &server)?.expect(&format!("resume {PORT} {token}"), "held")?;
        }
    }
    wait_until("a rival gets the port's lock", || rival_enters(&server));
    if exists(&server, &old_key) {
        return Err(TOO_EARLY.into());
    }
    Ok(())
}

/// Starts tenure's client in the library's language, with the options that the manual gives.
fn start_port(peer: Peer, usage: Usage, server: &Server) -> Result<Program, Trouble> {
    let client = match peer.name {
        "redis-py-asyncio" => OwnClient::Asyncio,
        _ if peer.is_python() => OwnClient::Python,
        _ if peer.is_go() => OwnClient::Go,
        _ if peer.is_node() => OwnClient::Node,
        _ => OwnClient::Rust,
    };
    let ttl = if peer.name == "go-zero" { TTL + Duration::from_millis(500) } else { TTL };
    let command = client.command(&installed::python()?)?;
    let mut port = Program::start_at(client.name(), command, &server.url(), ttl)?;
    if usage != Usage::Renewed {
        port.expect("renew no", "set")?;
    }
    Ok(port)
}

/// What the library puts before the name of a lock, as the manual says.
fn prefix_of(peer: Peer) -> &'static str {
    match peer.name {
        "redis-semaphore" => "mutex:",
        "pottery" => "redlock:",
        "django-redis" => ":1:",
        _ => "",
    }
}

fn rival_enters(server: &Server) -> bool {
    server.cmd(&["SET", PORT, "rival", "NX"]).text() == Some("OK")
}

fn exists(server: &Server, key: &str) -> bool {
    server.cmd(&["EXISTS", key]).int() == 1
}

const TTL: Duration = Duration::from_secs(4);

const PAUSE: Duration = Duration::from_millis(1_200);

const OLD: &str = "lock:0:old";
const PORT: &str = "lock:0:port";

/// It exists while the work lasts.
const WORK: &str = "work";

const TOO_EARLY: &str = "a rival has got the port's lock while the old lock still kept it out";
