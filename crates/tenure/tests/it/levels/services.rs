//! The services of `docs/contributing/services.md`, and what works there: `cargo xtask services` prints it.

use std::{any::Any, error::Error, fs, iter, thread, time::Instant};

use tenure::{LockOptions, LossReason, blocking::Lock, inspect::Level};
use tenure_testkit::{
    Kvrocks, Raw, Server, ServerEndpoint, ServerKind, Service, eventually, unique_key,
    workspace_dir,
};

use super::{connect, options};
use crate::{LIMIT, LONG, wire::renewal::await_renewal};

/// A server, and the address at which a lock's client reaches it.
struct Offer<'a> {
    server: &'a ServerEndpoint,
    url: String,
}

impl<'a> Offer<'a> {
    fn direct(server: &'a ServerEndpoint) -> Self {
        Self { server, url: server.url() }
    }

    /// How many scripts the server has received.
    fn scripts(&self) -> u64 {
        let stats = Raw::connect(self.server).cmd(&["INFO", "commandstats"]);
        let lines = stats.text().unwrap().lines().filter(|line| line.starts_with("cmdstat_eval"));
        lines.filter_map(|line| line.split(['=', ',']).nth(1)?.parse::<u64>().ok()).sum()
    }

    /// The lock of a new client. The limit that follows from its short TTL would assert a latency.
    fn lock(&self, key: &str) -> Lock {
        connect(&self.url).lock(key).with_options(options().node_limit(LIMIT))
    }
}

/// Fails by a panic; else a cell of the table shows the returned text.
type Check = fn(&Offer<'_>) -> String;

/// The columns of the table.
const CHECKS: [(&str, Check); 5] = [
    ("acquire", acquire),
    ("hold", hold),
    ("loss", loss),
    ("wait", wait),
    ("number", fencing_token),
];

/// A free lock is acquired, and excludes others until its release.
fn acquire(at: &Offer<'_>) -> String {
    let key = unique_key("acquire");
    let lock = at.lock(&key);
    let other = at.lock(&key);
    let guard = lock.try_acquire().unwrap().expect("nobody holds it");
    assert!(other.try_acquire().unwrap().is_none(), "two hold it");
    guard.release().unwrap();
    other.try_acquire().unwrap().expect("it was released").release().unwrap();
    "ok".into()
}

/// The lease is renewed three times, and so outlasts its first TTL.
fn hold(at: &Offer<'_>) -> String {
    let guard = at.lock(&unique_key("hold")).acquire_within(LIMIT).unwrap();
    for _ in 0..3 {
        await_renewal(&guard.lease());
    }
    guard.release().unwrap();
    "ok".into()
}

/// The holder learns that its lock was taken away.
fn loss(at: &Offer<'_>) -> String {
    let key = unique_key("loss");
    let guard = at.lock(&key).acquire_within(LIMIT).unwrap();
    let other = at.lock(&key);
    // By its first renewal, the key is watched where the service allows that.
    await_renewal(&guard.lease());
    other.force_release().unwrap();
    let began = Instant::now();
    assert_eq!(guard.lost(), LossReason::Gone);
    format!("{} ms", began.elapsed().as_millis())
}

/// A waiter gets the lock after its release.
fn wait(at: &Offer<'_>) -> String {
    let key = unique_key("wait");
    // It is not renewed meanwhile.
    let holder = at.lock(&key).with_options(LockOptions::new().ttl(LONG));
    let guard = holder.acquire_within(LIMIT).unwrap();
    let waiter = at.lock(&key);
    let before = at.scripts();
    thread::scope(|scope| {
        let acquired = scope.spawn(|| {
            let guard = waiter.acquire_within(LIMIT).unwrap();
            let at = Instant::now();
            guard.release().unwrap();
            at
        });
        eventually(LIMIT, "the waiter was refused", || at.scripts() > before);
        let released = Instant::now();
        guard.release().unwrap();
        let acquired = acquired.join().expect("the waiter gets the lock");
        format!("{} ms", acquired.duration_since(released).as_millis())
    })
}

/// Each grant has a larger fencing token.
fn fencing_token(at: &Offer<'_>) -> String {
    let lock = at.lock(&unique_key("number"));
    let fencing_tokens = [(); 3].map(|()| {
        let guard = lock.acquire_within(LIMIT).unwrap();
        let fencing_token = guard.fencing_token();
        guard.release().unwrap();
        fencing_token
    });
    assert!(fencing_tokens.is_sorted_by(|a, b| a < b), "{fencing_tokens:?}");
    "ok".into()
}

/// A row of the table, with the reason of each failure.
struct Row {
    text: String,
    failures: Vec<String>,
}

impl Row {
    fn of_service(service: &'static Service) -> Self {
        let emulation = service.start();
        let at = Offer { url: emulation.proxy.url(), server: emulation.server.address() };
        match service.level {
            Ok(level) => Self::new(service.name, level, &at),
            Err(word) => Self::refused(service.name, word, &at),
        }
    }

    /// Even a waiter learns at once why it gets no lock.
    fn refused(name: &str, word: &str, at: &Offer<'_>) -> Self {
        let began = Instant::now();
        let result = at.lock("refused").acquire_within(LIMIT);
        let words = result.map_or_else(|error| chain(&error), |_| "it grants locks".into());
        let mut failures = Vec::new();
        if !words.contains(word) || began.elapsed() >= LIMIT {
            failures.push(format!("{name}: expected an error with {word}, but {words}"));
        }
        Self { text: format!("{name:<WIDTH$}none  {words}"), failures }
    }

    fn new(name: &str, level: char, at: &Offer<'_>) -> Self {
        let found: Option<Level> = at.lock("level").nodes().unwrap()[0].level;
        let mut row = Self { text: format!("{name:<WIDTH$}{level}    "), failures: Vec::new() };
        if found.map(|found| found.to_string()) != Some(level.to_string()) {
            row.failures.push(format!("{name}: its level is {found:?}"));
        }
        for (column, check) in CHECKS {
            let cell = thread::scope(|scope| scope.spawn(|| check(at)).join());
            let cell = cell.unwrap_or_else(|cause| {
                row.failures.push(format!("{name}, {column}: {}", text(&*cause)));
                "FAILED".into()
            });
            row.text += &format!("{cell:>9}");
        }
        row
    }
}

/// The message of a panic.
fn text(cause: &(dyn Any + Send)) -> &str {
    let text = cause.downcast_ref::<String>().map(String::as_str);
    text.or_else(|| cause.downcast_ref().copied()).unwrap_or("it panicked")
}

/// An error with its causes.
fn chain(error: &(dyn Error + 'static)) -> String {
    let all = iter::successors(Some(error), |&error| error.source());
    all.map(ToString::to_string).collect::<Vec<_>>().join(": ")
}

#[test]
fn each_service_keeps_its_promises() {
    let kvrocks = Kvrocks::start();
    let rows = thread::scope(|scope| {
        let mut rows = Vec::new();
        for kind in ServerKind::ALL {
            rows.push(scope.spawn(move || {
                let server = Server::start(kind);
                Row::new(kind.name(), 'A', &Offer::direct(server.address()))
            }));
        }
        for service in Service::ALL {
            rows.push(scope.spawn(move || Row::of_service(service)));
        }
        if let Some(kvrocks) = &kvrocks {
            let at = Offer::direct(kvrocks.address());
            rows.push(scope.spawn(move || Row::new("the real Kvrocks", 'C', &at)));
        }
        rows.into_iter().map(|row| row.join().expect("a row")).collect::<Vec<_>>()
    });
    print(&rows);
    let failures: Vec<_> = rows.into_iter().flat_map(|row| row.failures).collect();
    assert!(failures.is_empty(), "{}", failures.join("\n"));
}

#[test]
fn the_document_names_each_service_with_its_level_and_its_source() {
    let document =
        fs::read_to_string(workspace_dir().join("docs/contributing/services.md")).unwrap();
    for Service { name, level, .. } in Service::ALL {
        let row = document.lines().find(|line| line.starts_with(&format!("| {name} |")));
        let cells: Vec<_> = row.expect(name).split('|').map(str::trim).collect();
        assert_eq!(cells[2], level.map_or_else(|_| "none".to_owned(), String::from), "{name}");
        let is_cited = cells[4].contains("](https://") && cells[4].contains(" 202");
        assert!(is_cited || cells[4].starts_with("the real"), "{name} lacks a dated source");
    }
}

/// Of the column of names.
const WIDTH: usize = 48;

#[expect(clippy::print_stdout, reason = "the table is the output of `cargo xtask services`")]
fn print(rows: &[Row]) {
    let columns: String = CHECKS.iter().map(|(name, _)| format!("{name:>9}")).collect();
    println!("\n{:<WIDTH$}level{columns}", "");
    rows.iter().for_each(|row| println!("{}", row.text));
}
