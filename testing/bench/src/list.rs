//! `list`: a listing among a million other keys, on one server and in a cluster.

use std::{
    collections::BTreeSet,
    fs,
    sync::atomic::{AtomicBool, Ordering},
    thread,
    time::{Duration, Instant},
};

use tenure::{LockOptions, blocking::Client, list::ListOptions};
use tenure_testkit::{Deployment, Server, ServerKind, Setup, raised_at_the_end};

use crate::{
    BenchResult, Trouble,
    options::BenchOptions,
    process::{self, receive_numbers, subprocess},
};

/// Lists some locks, and then ten times as many, while other locks come and go.
pub(crate) fn run(options: &mut BenchOptions) -> Result<BenchResult, Trouble> {
    let keys: usize = options.value("keys")?.unwrap_or(1_000_000);
    let locks: u32 = options.value("locks")?.unwrap_or(2_000);
    options.nothing_else()?;
    println!("load before: {}", fs::read_to_string("/proc/loadavg")?.trim());
    println!("setup    other keys   locks  listed  twice  seconds  again  peak MiB  slow commands");
    let mut is_met = true;
    for keys in [keys, 0] {
        for setup in [Setup::Server, Setup::Cluster] {
            is_met &= measure(setup, keys, locks)?;
        }
    }
    Ok(if is_met { BenchResult::Pass } else { BenchResult::Fail })
}

fn measure(setup: Setup, keys: usize, locks: u32) -> Result<bool, Trouble> {
    let deployment = Deployment::builder(setup).kind(ServerKind::Redis70).replicas(0).start();
    let url = &deployment.url();
    let primaries = deployment.servers();
    for server in primaries {
        fill(server, keys.div_ceil(primaries.len()))?;
        server.cmd(&["CONFIG", "SET", "slowlog-log-slower-than", "5000"]);
    }
    let client = Client::connect(url)?;
    let mut is_met = true;
    for numbers in [0..locks, locks..10 * locks] {
        let held = f64::from(numbers.end);
        for number in numbers {
            let lock = client.lock(odd_name(number)).with_options(LockOptions::new().ttl(TTL));
            drop(lock.acquire()?.detach());
        }
        for server in primaries {
            server.cmd(&["SLOWLOG", "RESET"]);
        }
        let list = || receive_numbers(&subprocess(&["lister", "--server", url])?);
        let figures = among_passing_locks(&client, list)?;
        let [listed, twice, seconds, again, mib] = figures[..] else {
            return Err("the lister gave no figures".into());
        };
        let slow: i64 = primaries.iter().map(|server| server.cmd(&["SLOWLOG", "LEN"]).int()).sum();
        println!(
            "{setup:<10} {keys:>8} {held:>7} {listed:>7} {twice:>6} {seconds:>8.2} {again:>6.2} \
             {mib:>9.1} {slow:>14}"
        );
        is_met &= listed == held && twice == 0.0 && seconds <= MAX_SECONDS;
        is_met &= mib <= MAX_MIB && slow == 0;
    }
    Ok(is_met)
}

/// Writes keys under a hash tag whose slot the server has.
fn fill(server: &Server, keys: usize) -> Result<(), Trouble> {
    let mut tags = (0..1_000).map(|tag| format!("{{{tag}}}:user:"));
    let tag = tags.find(|tag| server.cmd(&["EXISTS", tag]).error().is_none()).ok_or("no slot")?;
    let script = "for n = ARGV[1], ARGV[2] do redis.call('SET', KEYS[1] .. n, n) end";
    for first in (0..keys).step_by(KEYS_PER_SCRIPT) {
        let last = keys.min(first + KEYS_PER_SCRIPT) - 1;
        let reply = server.cmd(&["EVAL", script, "1", &tag, &first.to_string(), &last.to_string()]);
        if let Some(error) = reply.error() {
            return Err(error.into());
        }
    }
    Ok(())
}

fn odd_name(number: u32) -> Vec<u8> {
    let odd: &[u8] = match number % 4 {
        0 => b"{braces}",
        1 => b"*[a-z]?\\",
        2 => b"two\nlines",
        _ => b"\xff\xfe\0",
    };
    [LASTING, odd, number.to_string().as_bytes()].concat()
}

/// Does the work while another thread acquires and releases a new lock every millisecond.
fn among_passing_locks<T>(
    client: &Client,
    work: impl FnOnce() -> Result<T, Trouble>,
) -> Result<T, Trouble> {
    let is_over = AtomicBool::new(false);
    thread::scope(|scope| {
        let passing = scope.spawn(|| {
            (0_u64..).take_while(|_| !is_over.load(Ordering::Relaxed)).all(|number| {
                let guard = client.lock(format!("passing:{number}")).acquire();
                thread::sleep(Duration::from_millis(1));
                guard.is_ok()
            })
        });
        let end = raised_at_the_end(&is_over);
        let result = work();
        drop(end);
        match passing.join() {
            Ok(true) => result,
            _ => Err("a passing lock was not acquired".into()),
        }
    })
}

/// The process that lists. Prints the lasting locks, how many came twice, the seconds of the
/// listing, those of reading the same locks again without a search, and its peak memory in MiB.
pub(crate) fn lister(options: &mut BenchOptions) -> Result<(), Trouble> {
    let url: String = options.needed("server")?;
    let began = Instant::now();
    let client = Client::connect(&url)?;
    let mut keys = BTreeSet::new();
    let mut twice = 0;
    for lock in client.list(ListOptions::new()) {
        twice += u32::from(!keys.insert(lock?.key));
    }
    let seconds = began.elapsed().as_secs_f64();
    keys.retain(|key| key.as_bytes().starts_with(LASTING));
    let listed = keys.len();
    let began = Instant::now();
    client.list(ListOptions::new().only(keys)).try_for_each(|lock| lock.map(drop))?;
    let again = began.elapsed().as_secs_f64();
    let mib = process::peak_mib(std::process::id())?;
    println!("{listed} {twice} {seconds} {again} {mib}");
    Ok(())
}

/// The start of the names of the locks that are held throughout.
const LASTING: &[u8] = b"lasting:";

const TTL: Duration = Duration::from_secs(3_600);
const KEYS_PER_SCRIPT: usize = 50_000;
const MAX_SECONDS: f64 = 5.0;
const MAX_MIB: f64 = 50.0;
