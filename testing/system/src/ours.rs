//! Tenure's own program, which obeys the orders of the peers' programs and those of the scenarios.

use std::collections::{HashMap, VecDeque};
use std::fmt::Display;
use std::future::poll_fn;
use std::pin::pin;
use std::process::Command;
use std::sync::Arc;
use std::sync::mpsc::{Receiver, channel};
use std::task::Poll;
use std::time::Duration;
use std::{env, io, thread};

use tenure::error::{AcquireError, ErrorKind};
use tenure::options::{OtherLibraries, Renewal};
use tenure::{Client, Lock, LockGuard, LockOptions};
use tenure_testkit::Server;
use tokio::runtime::Runtime;
use tokio::sync::Notify;
use tokio::task::JoinHandle;

use crate::Trouble;
use crate::buyers::serve_buyers;
use crate::features::repeat_operation;
use crate::program::{Program, ports};
use crate::sale::sell;
use crate::turns::{Usage, take_turns};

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
/// If the arguments cannot be read, or the servers do not answer at first or at the end.
pub fn obey_orders(args: &[String]) -> Result<(), Trouble> {
    let [servers, ttl] = args else { return Err("SERVERS TTL are needed".into()) };
    let ttl = Duration::from_millis(ttl.parse()?);
    Runtime::new()?.block_on(obey_all(servers, ttl))
}

async fn obey_all(servers: &str, ttl: Duration) -> Result<(), Trouble> {
    let mut state = OurState {
        client: connect(servers, ttl).await?,
        servers: servers.to_owned(),
        ttl,
        options: LockOptions::new().ttl(ttl),
        usage: Usage::Exclusive,
        locks: HashMap::new(),
        guards: HashMap::new(),
        waits: HashMap::new(),
    };
    let cancel = Arc::new(Notify::new());
    for line in read_orders(Arc::clone(&cancel)) {
        let words: Vec<&str> = line.split(' ').collect();
        let answer = unless_cancelled(&cancel, state.obey(&words)).await;
        println!("{}", answer.unwrap_or_else(|e| format!("failed {e}").replace('\n', "; ")));
    }
    Ok(state.client.shutdown().await?)
}

async fn connect(servers: &str, ttl: Duration) -> Result<Client, Trouble> {
    if servers.contains("://") {
        return Ok(Client::connect(servers)?);
    }
    let urls: Vec<String> = servers.split(',').map(|one| format!("redis://{one}")).collect();
    let client = Client::connect(&urls.join(","))?;
    if urls.len() > 1 {
        // The harness has started them, so they have lost no lock.
        client.open_new(ttl).await?;
    }
    Ok(client)
}

/// Reads in a thread of its own, so that `cancel` reaches an order in progress.
fn read_orders(cancel: Arc<Notify>) -> Receiver<String> {
    let (sender, orders) = channel();
    thread::spawn(move || {
        for line in io::stdin().lines().map_while(Result::ok) {
            if line == "cancel" {
                cancel.notify_waiters();
            } else if sender.send(line).is_err() {
                return;
            }
        }
    });
    orders
}

/// Drops the order's future at a `cancel`.
async fn unless_cancelled(
    cancel: &Notify,
    order: impl Future<Output = Result<String, Trouble>>,
) -> Result<String, Trouble> {
    let mut cancelled = pin!(cancel.notified());
    let mut order = pin!(order);
    poll_fn(|context| match cancelled.as_mut().poll(context) {
        Poll::Ready(()) => Poll::Ready(Ok("cancelled".into())),
        Poll::Pending => order.as_mut().poll(context),
    })
    .await
}

/// What the program keeps between orders.
struct OurState {
    client: Client,
    servers: String,
    ttl: Duration,
    options: LockOptions,
    usage: Usage,
    locks: HashMap<String, Lock>,
    /// For each key, the oldest first.
    guards: HashMap<String, VecDeque<LockGuard>>,
    waits: HashMap<String, JoinHandle<Result<LockGuard, AcquireError>>>,
}

impl OurState {
    async fn obey(&mut self, words: &[&str]) -> Result<String, Trouble> {
        match words {
            ["others", "present"] => {
                self.options = self.options.clone().other_libraries(OtherLibraries::Present);
            }
            ["max-hold", millis] => {
                let longest = Duration::from_millis(millis.parse()?);
                self.options = self.options.clone().max_hold(longest);
            }
            ["renew", "no"] => self.options = self.options.clone().renewal(Renewal::Manual),
            ["resume", key, token] => {
                let resumed = self.lock(key).resume(token.parse()?).await;
                return self.keep(key, resumed);
            }
            ["use", "semaphore", limit] => self.usage = Usage::Semaphore { limit: limit.parse()? },
            ["use", "read-write", reads] => self.usage = Usage::ReadWrite { reads: reads.parse()? },
            ["loop", rest @ ..] => {
                let locks = |key: &str| self.usage.locks(&self.client, key, &self.options);
                return take_turns(locks, &self.servers, rest).await;
            }
            ["sale", keys, rest @ ..] => return sell(|key| self.lock(key), keys, rest).await,
            ["buyers", key, rest @ ..] => return serve_buyers(self.lock(key), key, rest).await,
            ["feature", rest @ ..] => return repeat_operation(&self.client, rest).await,
            ["block"] => block(),
            [order, key] => return self.obey_at(order, key).await,
            _ => return Err(format!("unknown order {}", words.join(" ")).into()),
        }
        Ok("set".into())
    }

    async fn obey_at(&mut self, order: &str, key: &str) -> Result<String, Trouble> {
        match order {
            "try" => {
                let acquired = self.lock(key).try_acquire().await;
                self.keep(key, acquired)
            }
            "acquire" => {
                let acquired = self.lock(key).acquire().await;
                self.keep(key, acquired.map(Some))
            }
            "start" => {
                let lock = self.lock(key);
                self.waits.insert(key.into(), tokio::spawn(async move { lock.acquire().await }));
                Ok("started".into())
            }
            "join" => {
                let wait = self.waits.remove(key).ok_or("no wait was started")?;
                self.keep(key, wait.await?.map(Some))
            }
            "fence" => Ok(format!("fence {}", self.guard(key)?.fencing_token())),
            "detach" => Ok(self.take_guard(key)?.detach().as_str().to_owned()),
            "check" => match self.guard(key)?.ensure_held() {
                Ok(()) => Ok("held".into()),
                Err(loss) => Ok(format!("lost {}", loss.reason.name())),
            },
            "lost" => Ok(format!("lost {}", self.take_guard(key)?.lost().await.name())),
            "extend" => match self.guard(key)?.extend(self.ttl).await {
                Ok(()) => Ok("extended".into()),
                Err(error) => refused_if_lost(error.kind(), &error),
            },
            "release" => match self.take_guard(key)?.release().await {
                Ok(()) => Ok("released".into()),
                Err(error) => refused_if_lost(error.kind(), &error),
            },
            _ => Err(format!("unknown order {order}").into()),
        }
    }

    /// The one lock object of a key. After `use`, it is the first of a worker's cycle.
    fn lock(&mut self, key: &str) -> Lock {
        let new = || self.usage.locks(&self.client, key, &self.options).swap_remove(0);
        self.locks.entry(key.into()).or_insert_with(new).clone()
    }

    fn keep(
        &mut self,
        key: &str,
        acquired: Result<Option<LockGuard>, AcquireError>,
    ) -> Result<String, Trouble> {
        let acquired = acquired.map_err(|error| failure(error.kind(), &error))?;
        let Some(guard) = acquired else { return Ok("busy".into()) };
        self.guards.entry(key.into()).or_default().push_back(guard);
        Ok("held".into())
    }

    fn guard(&self, key: &str) -> Result<&LockGuard, Trouble> {
        Ok(self.guards.get(key).and_then(VecDeque::front).ok_or(NOT_HELD)?)
    }

    fn take_guard(&mut self, key: &str) -> Result<LockGuard, Trouble> {
        Ok(self.guards.get_mut(key).and_then(VecDeque::pop_front).ok_or(NOT_HELD)?)
    }
}

fn block() -> ! {
    println!("blocked");
    loop {
        thread::park();
    }
}

fn refused_if_lost(kind: ErrorKind, error: &dyn Display) -> Result<String, Trouble> {
    if kind == ErrorKind::Lost { Ok("refused".into()) } else { Err(failure(kind, error)) }
}

fn failure(kind: ErrorKind, error: &dyn Display) -> Trouble {
    format!("{}: {error}", kind.name()).into()
}

const NOT_HELD: &str = "nothing is held";
