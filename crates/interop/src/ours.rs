//! Tenure's own program, which obeys the same orders as the peers' programs.

use std::collections::HashMap;
use std::env;
use std::fmt::Write;
use std::io;
use std::process::Command;
use std::thread;
use std::time::{Duration, Instant};

use tenure::{Client, ExtendError, Lock, LockGuard, LockOptions, OtherLibraries, ReleaseError};
use tenure_testkit::{Raw, Server};
use tokio::runtime::Runtime;
use tokio::task::{JoinSet, block_in_place};

use crate::Trouble;
use crate::program::{Program, ports};

/// The name of the library in the arguments. A program that starts ours calls [`obey_orders`] when
/// this is its first argument.
pub const OURS: &str = "tenure";

/// Starts this program again, as ours.
pub(crate) fn start(servers: &[Server], ttl: Duration) -> Result<Program, Trouble> {
    Program::start(OURS, Command::new(env::current_exe()?), &ports(servers), ttl)
}

/// Obeys orders from the standard input until it ends. The arguments are servers and TTL.
///
/// # Errors
/// If the arguments or an order cannot be read, or the servers do not answer at first.
pub fn obey_orders(args: &[String]) -> Result<(), Trouble> {
    let [servers, ttl] = args else { return Err("SERVERS TTL are needed".into()) };
    let ttl = Duration::from_millis(ttl.parse()?);
    Runtime::new()?.block_on(obey_all(servers, LockOptions::new().ttl(ttl), ttl))
}

async fn obey_all(servers: &str, mut options: LockOptions, ttl: Duration) -> Result<(), Trouble> {
    let urls: Vec<String> = servers.split(',').map(|one| format!("redis://{one}")).collect();
    let client = Client::connect(&urls.join(","))?;
    if urls.len() > 1 {
        // The harness has started them, so they have lost no lock.
        client.open_new(ttl).await?;
    }
    let mut held = HashMap::new();
    let mut usage = Usage::Exclusive;
    for line in io::stdin().lines() {
        let line = line?;
        let words: Vec<&str> = line.split(' ').collect();
        let lock = |key: &str| client.lock(key).with_options(options.clone());
        let locks = |key: &str| usage.locks(&client, key, &options);
        let answer = match words.as_slice() {
            ["others", "present"] => {
                options = options.other_libraries(OtherLibraries::Present);
                Ok("set".into())
            }
            ["use", "semaphore", limit] => {
                usage = Usage::Semaphore { limit: limit.parse()? };
                Ok("set".into())
            }
            ["use", "read-write", reads] => {
                usage = Usage::ReadWrite { reads: reads.parse()? };
                Ok("set".into())
            }
            ["loop", rest @ ..] => take_turns(locks, servers, rest).await,
            [order, key] => obey(order, &lock(key), key, ttl, &mut held).await,
            _ => return Err(format!("unknown order {line}").into()),
        };
        println!("{}", answer.unwrap_or_else(|e| format!("failed {e}").replace('\n', "; ")));
    }
    Ok(())
}

/// What the workers of a `loop` take.
#[derive(Clone, Copy, Debug)]
enum Usage {
    Exclusive,
    Semaphore { limit: u32 },
    ReadWrite { reads: usize },
}

impl Usage {
    /// The locks that a worker takes one after the other, again and again.
    fn locks(self, client: &Client, key: &str, options: &LockOptions) -> Vec<Lock> {
        let locks = match self {
            Self::Exclusive => vec![client.lock(key)],
            Self::Semaphore { limit } => vec![client.semaphore(key, limit).permit()],
            Self::ReadWrite { reads } => {
                let both = client.rw_lock(key);
                [vec![both.read(); reads], vec![both.write()]].concat()
            }
        };
        locks.iter().map(|lock| lock.with_options(options.clone())).collect()
    }
}

async fn obey(
    order: &str,
    lock: &Lock,
    key: &str,
    ttl: Duration,
    held: &mut HashMap<String, LockGuard>,
) -> Result<String, Trouble> {
    let guard = match order {
        "try" => lock.try_acquire().await?,
        "acquire" => Some(lock.acquire().await?),
        "extend" => {
            return match held.get(key).ok_or("nothing is held")?.extend(ttl).await {
                Ok(()) => Ok("extended".into()),
                Err(ExtendError::NotHeld(_)) => Ok("refused".into()),
                Err(e) => Err(e.into()),
            };
        }
        "release" => {
            return match held.remove(key).ok_or("nothing is held")?.release().await {
                Ok(()) => Ok("released".into()),
                Err(ReleaseError::NotHeld(_)) => Ok("refused".into()),
                Err(e) => Err(e.into()),
            };
        }
        _ => return Err(format!("unknown order {order}").into()),
    };
    let answer = if guard.is_some() { "held" } else { "busy" };
    held.extend(guard.map(|guard| (key.to_owned(), guard)));
    Ok(answer.into())
}

/// Workers acquire and release, beside those of other programs, until the time is over.
async fn take_turns(
    locks: impl Fn(&str) -> Vec<Lock>,
    servers: &str,
    words: &[&str],
) -> Result<String, Trouble> {
    let [keys, counter, workers, hold, time] = words else { return Err("five words".into()) };
    let port: u16 = first_port(servers).ok_or("no port")?;
    let hold = Duration::from_millis(hold.parse()?);
    let start = Instant::now();
    let end = start + Duration::from_millis(time.parse()?);
    let mut all = JoinSet::new();
    for worker in 0..workers.parse()? {
        let worker: usize = worker;
        let mut locks = locks(&keys.replace('#', &worker.to_string()));
        // So the workers do not all write at the same time.
        let first = worker % locks.len();
        locks.rotate_left(first);
        let counter = (*counter != "-").then(|| (Raw::tcp(port), (*counter).to_owned()));
        all.spawn(work(locks, counter, hold, start, end));
    }
    let mut workers = Vec::new();
    while let Some(times) = all.join_next().await {
        workers.push(times??);
    }
    figures(&workers)
}

/// The answer to a `loop`. It is written when all workers have ended, so that it delays none.
fn figures(workers: &[Vec<[Duration; 3]>]) -> Result<String, Trouble> {
    let mut text = "figures".to_owned();
    for holds in workers {
        let mut separator = ' ';
        for hold in holds {
            let [acquire, held, release] = hold.map(|time| time.as_nanos());
            write!(text, "{separator}{acquire}:{held}:{release}")?;
            separator = ',';
        }
    }
    Ok(text)
}

/// The first server has the counters.
fn first_port(servers: &str) -> Option<u16> {
    servers.split(',').next()?.split(':').next_back()?.parse().ok()
}

/// Returns three times for each hold. The last acquisition ended after the time.
async fn work(
    locks: Vec<Lock>,
    mut counter: Option<(Raw, String)>,
    hold: Duration,
    start: Instant,
    end: Instant,
) -> Result<Vec<[Duration; 3]>, Trouble> {
    let mut times = Vec::new();
    let mut asked = start;
    for lock in locks.iter().cycle() {
        let guard = lock.acquire().await?;
        let acquired = Instant::now();
        match &mut counter {
            // A timer of tokio would add up to a millisecond.
            Some((server, counter)) => block_in_place(|| count(server, counter, hold))?,
            None if hold.is_zero() => {}
            None => block_in_place(|| thread::sleep(hold)),
        }
        let used = Instant::now();
        guard.release().await?;
        times.push([acquired - asked, used - acquired, used.elapsed()]);
        if acquired >= end {
            break;
        }
        asked = Instant::now();
    }
    Ok(times)
}

/// Adds one to a number in three steps, which would lose updates of another holder.
fn count(server: &mut Raw, counter: &str, hold: Duration) -> Result<(), Trouble> {
    let number: u64 = server.cmd(&["GET", counter]).text().unwrap_or("0").parse()?;
    thread::sleep(hold);
    server.cmd(&["SET", counter, &(number + 1).to_string()]);
    Ok(())
}
