//! The holder in Rust: it performs tasks, and records what the library tells it.

use std::fmt::Display;
use std::fs::File;
use std::io::{self, BufRead, BufReader, Write};
use std::net::TcpStream;
use std::sync::atomic::AtomicBool;
use std::sync::atomic::Ordering::Relaxed;
use std::sync::{LazyLock, Mutex};
use std::time::Duration;
use std::{env, process, thread};

use rustix::time::{ClockId, clock_gettime};
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};
use tenure::error::{AcquireError, ErrorKind};
use tenure::{Client, Lease, LockGuard, LockOptions, LockSetGuard, Renewal};
use tokio::time::{sleep, timeout};
use tokio::{join, runtime};

use super::fenced_counter;
use crate::Trouble;

/// The argument of a holder. Here and in its tasks, times are in microseconds.
#[derive(Debug, Serialize, Deserialize)]
pub(crate) struct Settings {
    pub(crate) number: usize,
    pub(crate) url: String,
    pub(crate) ttl: u64,
    pub(crate) history: String,
    /// The port of the counters, and the digest of their script.
    pub(crate) counters: u16,
    pub(crate) script: String,
    /// The servers that may have the fenced counters, if those are behind `read` and `commit`.
    /// The holders, also those of the last release, only ask whether there are any.
    pub(crate) guarded_ports: Vec<u16>,
}

/// So many workers repeat these turns until the input ends.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) struct Task {
    pub(crate) workers: usize,
    pub(crate) turns: Vec<Turn>,
}

/// One acquisition, hold and release.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub(crate) struct Turn {
    pub(crate) key: String,
    /// As in the history.
    pub(crate) claim: Value,
    /// The keys of a set, among them `key`.
    pub(crate) set: Vec<String>,
    /// Zero is a single try. A wait without a limit is repeated after an error.
    pub(crate) wait: Option<u64>,
    /// A loss and the end of the input shorten the hold.
    pub(crate) hold: u64,
    /// The pause before the next turn.
    pub(crate) rest: u64,
    /// Whether the holder increments the counters.
    pub(crate) counts: bool,
    /// Whether the history gets the outcome of each read and commit of the fenced counter. The
    /// holder then gives those calls all the time that the client takes. Not in Node.js.
    pub(crate) is_audited: bool,
    pub(crate) style: Style,
    pub(crate) min_validity: Option<u64>,
    pub(crate) node_limit: Option<u64>,
}

/// How a turn uses the API. A client that lacks a style uses the plain one.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) enum Style {
    #[default]
    Plain,
    /// The caller cancels its wait, instead of naming a deadline.
    Cancel,
    /// The limit of the wait also covers the work, as the timeout of a request does.
    Deadline,
    /// The guard is only dropped.
    Drop,
    /// Nobody renews the lease.
    Expire,
    /// The holder renews the lease itself.
    Extend,
    /// The work relies on the validity that it begins with, and heeds no loss.
    OneStep,
    Lead,
    Observe,
}

/// Performs the tasks on the standard input. The last argument has the settings.
pub(crate) fn main() {
    let runtime = runtime::Builder::new_multi_thread().worker_threads(1).enable_all().build();
    let runtime = runtime.expect("a runtime");
    let client = Client::connect(&SETTINGS.url).expect("a valid address");
    let mut running = Vec::new();
    let warm_up = || {
        let lock = client.lock(format!("{{soak}}warm-up:{}", SETTINGS.number));
        drop(runtime.block_on(lock.try_acquire()));
    };
    read_tasks(warm_up, |worker, turns| {
        running.push(runtime.spawn(work(client.clone(), worker, turns)));
    });
    for task in running {
        runtime.block_on(task).expect("no worker panics");
    }
    // A server that has just restarted may answer later than this.
    _ = runtime.block_on(client.close());
}

async fn work(client: Client, worker: Worker, turns: Vec<Turn>) {
    for turn in turns.iter().cycle().take_while(|_| !is_over()) {
        match turn.style {
            Style::Observe => observe(&client, worker, turn).await,
            Style::Lead => lead(&client, worker, turn).await,
            Style::Deadline => run_until_deadline(&client, worker, turn).await,
            _ => take_turn(&client, worker, turn).await,
        }
        if turn.rest > 0 {
            sleep(Duration::from_micros(turn.rest)).await;
        }
    }
}

async fn take_turn(client: &Client, worker: Worker, turn: &Turn) {
    worker.wait(turn);
    let cancel_after = turn.wait.filter(|_| turn.style == Style::Cancel);
    let cancel_after = cancel_after.map_or(Duration::MAX, Duration::from_micros);
    let guard = loop {
        match timeout(cancel_after, acquire(client, turn)).await {
            Ok(Ok(Some(guard))) => break guard,
            Ok(Err(error)) if error.kind() != ErrorKind::Busy => {
                assert_eq!(error.kind(), ErrorKind::Unavailable, "no fault excuses: {error}");
                worker.fail(&error);
                sleep(RETRY).await;
            }
            Ok(_) => return worker.record("Busy", json!({})),
            Err(_) => {}
        }
        if turn.wait.is_some() {
            return worker.record("Cancel", json!({}));
        }
    };
    let lease = match &guard {
        Guard::One(guard) => guard.lease(),
        Guard::Set(guard) => guard.lease(&turn.key).expect("a lease for each key"),
    };
    let is_guarded = turn.counts && !SETTINGS.guarded_ports.is_empty();
    // Beside the hold, so that a silent server delays none of its records.
    let read = async {
        if !is_guarded {
            return None;
        }
        audit(worker, turn, fenced_counter::read(&lease, turn.is_audited).await)
    };
    let (is_held, count) = join!(hold(worker, turn, lease.clone()), read);
    if let Some(count) = count.filter(|_| is_held || turn.style == Style::OneStep) {
        let outcome = fenced_counter::commit(&lease, count + 1, turn.is_audited).await;
        if audit(worker, turn, outcome).is_some() && turn.is_audited {
            let token = lease.fencing_token().get();
            worker.record("Commit", json!({ "key": turn.key, "token": token }));
        }
    }
    if !is_held || turn.style == Style::Drop {
        return;
    }
    match guard {
        Guard::One(guard) => guard.release().await.unwrap_or_else(|error| worker.fail(&error)),
        Guard::Set(guard) => guard.release().await.unwrap_or_else(|error| worker.fail(&error)),
    }
}

/// Records a failed read or commit if the turn is audited.
fn audit<T>(worker: Worker, turn: &Turn, outcome: Result<T, Trouble>) -> Option<T> {
    if let Err(error) = &outcome
        && turn.is_audited
    {
        worker.fail(error);
    }
    outcome.ok()
}

async fn run_until_deadline(client: &Client, worker: Worker, turn: &Turn) {
    let limit = Duration::from_micros(turn.wait.expect("a deadline"));
    let lock = client.lock(turn.key.as_str()).with_options(options(turn));
    // The event that is due if the call ends now.
    let mut ending = Some("Cancel");
    let progress = &mut ending;
    let work = |lease| async move {
        *progress = Some("Timeout");
        hold(worker, turn, lease).await;
        *progress = None;
    };
    worker.wait(turn);
    if let Ok(Err(error)) = timeout(limit, lock.run(work)).await {
        worker.fail(&error);
    }
    if let Some(event) = ending {
        worker.record(event, json!({}));
    }
}

enum Guard {
    One(LockGuard),
    Set(LockSetGuard),
}

async fn acquire(client: &Client, turn: &Turn) -> Result<Option<Guard>, AcquireError> {
    if !turn.set.is_empty() {
        let set = client.lock_all(turn.set.clone()).with_options(options(turn));
        return Ok(Some(Guard::Set(set.acquire().await?)));
    }
    let key = turn.key.as_str();
    let lock = match turn.permits() {
        Some((permits, limit)) => client.semaphore(key, limit).permits(permits),
        None if turn.claim == "Read" => client.rw_lock(key).read(),
        None => client.lock(key),
    };
    let lock = lock.with_options(options(turn));
    let guard = match turn.wait.filter(|_| turn.style != Style::Cancel) {
        Some(0) => lock.try_acquire().await?,
        Some(wait) => Some(lock.acquire_within(Duration::from_micros(wait)).await?),
        None => Some(lock.acquire().await?),
    };
    Ok(guard.map(Guard::One))
}

impl Turn {
    /// The permits and the limit, at a semaphore.
    pub(crate) fn permits(&self) -> Option<(u32, u32)> {
        let field = |name: &str| self.claim.get("Permits")?.get(name)?.as_u64()?.try_into().ok();
        field("permits").zip(field("limit"))
    }
}

fn options(turn: &Turn) -> LockOptions {
    let mut options = LockOptions::new().ttl(Duration::from_micros(SETTINGS.ttl));
    if matches!(turn.style, Style::Expire | Style::Extend | Style::OneStep) {
        options = options.renewal(Renewal::Manual);
    }
    if let Some(validity) = turn.min_validity {
        options = options.min_validity(Duration::from_micros(validity));
    }
    if let Some(limit) = turn.node_limit {
        options = options.node_limit(Duration::from_micros(limit));
    }
    options
}

/// Works under the lock. Returns false if the lease was lost.
async fn hold(worker: Worker, turn: &Turn, lease: Lease) -> bool {
    let token = lease.fencing_token().get();
    let mut valid_until = end_of_validity(&lease);
    let slots = lease.slots();
    worker.record("Begin", json!({ "token": token, "slots": slots, "valid_until": valid_until }));
    // `lead` drops its work at a loss.
    let end = OnDrop(|| {
        let loss = lease.ensure_held().err().map(|loss| loss.to_string());
        worker.record("End", json!({ "loss": loss }));
    });
    let done = now() + turn.hold;
    worker.count("read", turn, token);
    while let Some(step) = next_step(done) {
        if turn.style == Style::OneStep {
            sleep(step).await;
        } else if timeout(step, lease.lost()).await.is_ok() {
            break;
        }
        if turn.style == Style::Extend && valid_until < now() + SETTINGS.ttl / 2 {
            // After a failure the lease continues unchanged.
            let left = lease.valid_for().unwrap_or_default();
            drop(timeout(left, lease.extend(Duration::from_micros(SETTINGS.ttl))).await);
        }
        let latest = end_of_validity(&lease);
        // Two readings of one deadline differ a little.
        if latest > valid_until + STEP {
            valid_until = latest;
            worker.record("Renewal", json!({ "valid_until": valid_until }));
        }
    }
    drop(end);
    let is_held = lease.valid_for().is_some();
    if is_held || turn.style == Style::OneStep {
        worker.count("write", turn, token);
    }
    is_held
}

/// Zero for a lost lease. The clock is read first, so a pause never makes the result too late.
fn end_of_validity(lease: &Lease) -> u64 {
    let before = now();
    lease.valid_for().map_or(0, |left| before + micros(left))
}

async fn lead(client: &Client, worker: Worker, turn: &Turn) {
    let election = client.election(turn.key.as_str()).with_options(options(turn));
    worker.wait(turn);
    let term = |lease| async move {
        // After a loss, the library campaigns again by itself.
        let _next = OnDrop(|| worker.wait(turn));
        hold(worker, turn, lease).await;
    };
    if let Err(error) = election.lead(&SETTINGS.number.to_string(), term).await {
        worker.fail(&error);
    }
    worker.record("Cancel", json!({}));
}

/// Records each change of the leader.
async fn observe(client: &Client, worker: Worker, turn: &Turn) {
    let mut observer = client.election(turn.key.as_str()).observe();
    let observing = tokio::spawn(async move {
        loop {
            match observer.next().await {
                Ok(leader) => {
                    let leader = leader.map(|it| (it.value, it.fencing_token.get()));
                    worker.record("Observed", json!({ "leader": leader }));
                }
                Err(error) => {
                    worker.fail(&error);
                    sleep(RETRY).await;
                }
            }
        }
    });
    while !is_over() {
        sleep(RETRY).await;
    }
    observing.abort();
}

struct OnDrop<F: FnMut()>(F);

impl<F: FnMut()> Drop for OnDrop<F> {
    fn drop(&mut self) {
        self.0();
    }
}

/// Starts a worker for each task until the input ends, as it also does if the harness is killed.
pub(crate) fn read_tasks(warm_up: impl Fn(), mut start: impl FnMut(Worker, Vec<Turn>)) {
    let mut workers = 0..;
    for line in io::stdin().lines().map_while(Result::ok) {
        match line.as_str() {
            "warm-up" => warm_up(),
            "resign" => MUST_RESIGN.store(true, Relaxed),
            tasks => {
                for task in serde_json::from_str::<Vec<Task>>(tasks).expect("a list of tasks") {
                    for number in workers.by_ref().take(task.workers) {
                        start(Worker(number), task.turns.clone());
                    }
                }
            }
        }
    }
    IS_OVER.store(true, Relaxed);
    thread::spawn(|| {
        thread::sleep(LAST_WAITS);
        // The history shows which waits are still open.
        process::exit(0);
    });
}

pub(crate) fn is_over() -> bool {
    IS_OVER.load(Relaxed)
}

/// How long to hold before the next look at the lease; `None` ends the hold.
pub(crate) fn next_step(done: u64) -> Option<Duration> {
    let left = done.saturating_sub(now());
    let goes_on = left > 0 && !is_over() && !MUST_RESIGN.swap(false, Relaxed);
    goes_on.then(|| Duration::from_micros(left.min(STEP)))
}

/// The number of a worker in its process.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Worker(pub(crate) usize);

impl Worker {
    pub(crate) fn record(self, event: &str, mut fields: Value) {
        static HISTORY: LazyLock<File> = LazyLock::new(|| {
            File::options().append(true).open(&SETTINGS.history).expect("open the history")
        });
        let entry = fields.as_object_mut().expect("named fields");
        entry.insert("at".into(), now().into());
        entry.insert("event".into(), event.into());
        entry.insert("worker".into(), json!([SETTINGS.number, self.0]));
        (&*HISTORY).write_all(format!("{fields}\n").as_bytes()).expect("write the history");
    }

    pub(crate) fn wait(self, turn: &Turn) {
        self.record("Wait", json!({ "key": turn.key, "claim": turn.claim }));
    }

    pub(crate) fn fail(self, error: &dyn Display) {
        self.record("Error", json!({ "text": error.to_string() }));
    }

    /// Reads or writes the counters that have a server of their own.
    pub(crate) fn count(self, step: &str, turn: &Turn, token: u64) {
        static SERVER: LazyLock<Mutex<BufReader<TcpStream>>> = LazyLock::new(|| {
            let stream = TcpStream::connect(("127.0.0.1", SETTINGS.counters));
            Mutex::new(BufReader::new(stream.expect("connect to the counters")))
        });
        if !turn.counts {
            return;
        }
        let Settings { script, number, .. } = &*SETTINGS;
        let line = format!("EVALSHA {script} 0 {step} {} {token} {number}.{}\n", turn.key, self.0);
        let mut server = SERVER.lock().expect("no worker panics");
        server.get_mut().write_all(line.as_bytes()).expect("call the counters");
        let mut reply = String::new();
        server.read_line(&mut reply).expect("a reply of the counters");
        assert_eq!(reply, ":1\r\n");
    }
}

pub(crate) fn now() -> u64 {
    micros(clock_gettime(ClockId::Monotonic).try_into().expect("no negative time"))
}

fn micros(duration: Duration) -> u64 {
    duration.as_micros().try_into().expect("less than half a million years")
}

pub(crate) static SETTINGS: LazyLock<Settings> = LazyLock::new(|| {
    serde_json::from_str(&env::args().next_back().unwrap_or_default()).expect("a holder's settings")
});
static IS_OVER: AtomicBool = AtomicBool::new(false);
static MUST_RESIGN: AtomicBool = AtomicBool::new(false);

/// A holder looks at its validity several times between two renewals.
const STEP: u64 = 50_000;
/// The pause after an error is small against the time that a recovery may take.
pub(crate) const RETRY: Duration = Duration::from_millis(100);
/// Far longer than one more turn of each worker takes.
const LAST_WAITS: Duration = Duration::from_secs(25);
