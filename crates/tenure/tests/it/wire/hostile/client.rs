//! The client of a hostile server: a separate program, so that the test can measure its memory.

use std::{
    fs,
    sync::{Arc, Mutex, mpsc},
    thread,
    time::{Duration, Instant},
};

use tenure::{
    AcquireError, LockOptions, LossReason, ReleaseError,
    blocking::{Client, LockGuard},
};

use crate::{
    ms,
    program::{print_line, read_command, setting},
    secs,
};

/// The programs that these tests start, by name.
pub(crate) const PROGRAMS: &[(&str, fn())] = &[("be a hostile server's client", obey)];

const TTL: Duration = secs(1);

/// Runs each command of the test, and prints the result.
fn obey() {
    let mut held = None;
    // A first cycle with normal replies allocates the memory that every cycle needs.
    drop(acquire(&mut held));
    held = None;
    fs::write("/proc/self/clear_refs", "5").unwrap();
    let before = memory("VmHWM:");
    print_line("ready");
    loop {
        let began = Instant::now();
        let took = |word: &str| format!("{word} {}", began.elapsed().as_millis());
        let message = match read_command().as_str() {
            "acquire" => acquire(&mut held),
            "drop" => {
                held = None;
                took("dropped")
            }
            "release" => {
                let Held { guard, _client, .. } = held.take().unwrap();
                match guard.release() {
                    Ok(()) => took("released"),
                    Err(ReleaseError::Unconfirmed(errors)) => {
                        format!("{} {errors}", took("unconfirmed"))
                    }
                    Err(error) => format!("{} {error}", took("lost")),
                }
            }
            "wait" => held.as_ref().unwrap().wait(3 * TTL / 2),
            "wait long" => held.as_ref().unwrap().wait(10 * TTL),
            "memory" => format!("memory {}", memory("VmHWM:") - before),
            _ => return,
        };
        print_line(&message);
    }
}

/// Uses new connections, since the server may have closed the earlier ones.
fn acquire(held: &mut Option<Held>) -> String {
    let client = Client::connect(&setting("URLS")).unwrap();
    let began = Instant::now();
    let result = client
        .lock(setting("KEY"))
        .with_options(LockOptions::new().ttl(TTL))
        .acquire_within(TTL / 2);
    let took = began.elapsed().as_millis();
    match result {
        Ok(guard) => {
            let message = format!("granted {took} {}", guard.token().as_str());
            *held = Some(Held::new(client, guard));
            message
        }
        Err(error @ AcquireError::NoQuorum(_)) => format!("unknown {took} {error}"),
        Err(error) => format!("held {took} {error}"),
    }
}

/// A lease, and its expiry.
struct Held {
    guard: LockGuard,
    _client: Client,
    /// Its loss, and when it was reported.
    lost: mpsc::Receiver<(LossReason, Instant)>,
    /// The lease's expiry after the last renewal.
    end: Arc<Mutex<Instant>>,
}

impl Held {
    fn new(client: Client, guard: LockGuard) -> Self {
        let (sender, lost) = mpsc::channel();
        let end = Arc::new(Mutex::new(Instant::now()));
        // Both end with the lease.
        let lease = guard.lease();
        thread::spawn(move || {
            let reason = smol::block_on(lease.lost());
            _ = sender.send((reason, Instant::now()));
        });
        let lease = guard.lease();
        let latest = Arc::clone(&end);
        thread::spawn(move || {
            while lease.ensure_held().is_ok() {
                if let Some(left) = lease.valid_for() {
                    *latest.lock().unwrap() = Instant::now() + left;
                }
                thread::sleep(ms(2));
            }
        });
        Self { guard, _client: client, lost, end }
    }

    /// Waits at most this long for the loss of the lease. Returns how long after the expiry it was
    /// reported, in ms.
    fn wait(&self, longest: Duration) -> String {
        let lost = self.lost.recv_timeout(longest).ok();
        let now = lost.as_ref().map_or_else(Instant::now, |(_, at)| *at);
        let end = *self.end.lock().unwrap();
        let ms = |span: Duration| i64::try_from(span.as_millis()).unwrap();
        let late = ms(now.saturating_duration_since(end)) - ms(end.saturating_duration_since(now));
        match lost {
            None => format!("held {late}"),
            Some((LossReason::Expired, _)) => format!("expired {late}"),
            Some((reason, _)) => format!("lost {late} {reason}"),
        }
    }
}

/// A memory figure of this process, in KiB.
fn memory(name: &str) -> i64 {
    let status = fs::read_to_string("/proc/self/status").unwrap();
    let line = status.lines().find_map(|line| line.strip_prefix(name)).unwrap();
    line.trim().trim_end_matches(" kB").parse().unwrap()
}
