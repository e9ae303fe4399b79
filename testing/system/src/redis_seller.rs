//! The seller in Rust that keeps its stock in Redis. `testing/drivers/README.md` describes
//! what it reads and writes.

use std::time::Duration;
use std::{io, process};

use redis::aio::{ConnectionLike, MultiplexedConnection};
use redis::cluster::ClusterClient;
use redis::cluster_async::ClusterConnection;
use redis::sentinel::Sentinel;
use redis::{AsyncConnectionConfig, Cmd, RedisResult, Value};
use tenure::data::cmd;
use tenure::error::{ErrorKind, GuardError};
use tenure::{Client, LockGuard, error::ReleaseError};
use tokio::runtime;
use tokio::task::spawn_blocking;
use tokio::time::sleep;

use crate::Trouble;

/// Takes `LOCKS DATA MODE TTL`, and sells until the input ends.
///
/// # Errors
/// For other arguments, and if the lock fails for another reason than an outage.
pub fn run(args: &[String]) -> Result<(), Trouble> {
    let [locks, data, mode, ttl] = args else {
        return Err("usage: tenure-system sell LOCKS DATA MODE TTL".into());
    };
    let shop = PlainShop { url: data.clone(), connection: None };
    let runtime = runtime::Builder::new_current_thread().enable_all().build()?;
    if mode == "set_nx" {
        return runtime.block_on(keep_selling_by_set_nx(shop, ttl));
    }
    let control = (mode != "guarded").then_some(shop);
    runtime.block_on(keep_selling(control, locks, ttl))
}

async fn keep_selling(
    mut control: Option<PlainShop>,
    locks: &str,
    ttl: &str,
) -> Result<(), Trouble> {
    let client = Client::connect(locks)?;
    let lock = client.lock(LOCK).ttl(Duration::from_millis(ttl.parse()?));
    for number in 0_u64.. {
        let guard = match lock.acquire().await {
            Err(error) if error.kind() == ErrorKind::Unavailable => {
                println!("note {:?}", error.to_string());
                sleep(RETRY).await;
                continue;
            }
            acquired => acquired?,
        };
        let sale = format!("rust-{number}");
        let outcome = match &mut control {
            Some(shop) => shop.sell(&sale).await,
            None => sell_guarded(&guard, &sale).await,
        };
        report(&sale, outcome);
        // A loss after the write does not change the outcome.
        if let Err(ReleaseError::NotHeld(_)) = guard.release().await {
            println!("lost {sale}");
        }
    }
    Ok(())
}

/// With the tutorials' lock, which polls and is never renewed.
async fn keep_selling_by_set_nx(mut shop: PlainShop, ttl: &str) -> Result<(), Trouble> {
    const DELETE_IF_OWN: &str =
        "return redis.call('GET', KEYS[1]) == ARGV[1] and redis.call('DEL', KEYS[1]) or 0";
    for number in 0..u64::MAX {
        let sale = format!("rust-{number}");
        while shop.insist(redis::cmd("SET").arg(&[LOCK, &sale, "NX", "PX", ttl])).await
            != Value::Okay
        {
            sleep(POLL).await;
        }
        report(&sale, shop.sell(&sale).await);
        // A repeated release finds no key, so its reply shows no loss.
        shop.insist(redis::cmd("EVAL").arg(&[DELETE_IF_OWN, "1", LOCK, &sale])).await;
        // Otherwise this seller would never let the others in.
        sleep(POLL * 2).await;
    }
    Ok(())
}

fn report(sale: &str, outcome: Result<(), Trouble>) {
    match outcome {
        Ok(()) => println!("sold {sale}"),
        Err(error) if is_refusal(&error) => println!("refused {sale}"),
        Err(error) => println!("failed {sale} {:?}", error.to_string()),
    }
}

fn is_refusal(error: &Trouble) -> bool {
    matches!(error.downcast_ref(), Some(GuardError::Refused(_)))
}

/// Deducts one item, and stores the sale.
async fn sell_guarded(guard: &LockGuard, sale: &str) -> Result<(), Trouble> {
    checkpoint("reading", sale).await;
    let reads = [cmd("LINDEX", SALES).arg(-1_i64), cmd("GET", STOCK)];
    let (last, left): (Option<String>, i64) = guard.data().read_all(reads).await?;
    if last.as_deref() == Some(sale) {
        return Err("the sale is not new".into());
    }
    checkpoint("writing", sale).await;
    let writes = [cmd("SET", STOCK).arg(left - 1), cmd("RPUSH", SALES).arg(sale)];
    Ok(guard.data().commit(writes).await?)
}

/// The control, which reaches the stock through redis-rs.
struct PlainShop {
    url: String,
    connection: Option<Connection>,
}

enum Connection {
    Server(MultiplexedConnection),
    Cluster(ClusterConnection),
}

impl PlainShop {
    /// After an error, the caller drops the connection, so that the next one connects again.
    async fn take_connection(&mut self) -> RedisResult<Connection> {
        match self.connection.take() {
            Some(connection) => Ok(connection),
            None => connect(&self.url).await,
        }
    }

    /// Deducts one item, and stores the sale.
    async fn sell(&mut self, sale: &str) -> Result<(), Trouble> {
        let mut connection = self.take_connection().await?;
        match &mut connection {
            Connection::Server(con) => sell_over(con, sale).await?,
            Connection::Cluster(con) => sell_over(con, sale).await?,
        }
        self.connection = Some(connection);
        Ok(())
    }

    /// Repeats a command until it is answered.
    async fn insist(&mut self, command: &Cmd) -> Value {
        loop {
            if let Ok(Connection::Server(mut con)) = self.take_connection().await
                && let Ok(reply) = command.query_async(&mut con).await
            {
                self.connection = Some(Connection::Server(con));
                return reply;
            }
            sleep(RETRY).await;
        }
    }
}

async fn sell_over(con: &mut (impl ConnectionLike + Send), sale: &str) -> RedisResult<()> {
    checkpoint("reading", sale).await;
    let left: i64 = redis::cmd("GET").arg(STOCK).query_async(con).await?;
    checkpoint("writing", sale).await;
    redis::pipe().atomic().set(STOCK, left - 1).rpush(SALES, sale).exec_async(con).await
}

/// Takes an address in tenure's format.
async fn connect(url: &str) -> RedisResult<Connection> {
    let (scheme, rest) = url.split_once("://").unwrap_or_default();
    let (hosts, group) = rest.split_once("?master_name=").unwrap_or((rest, ""));
    let nodes: Vec<_> = hosts.split(',').map(|host| format!("redis://{host}")).collect();
    let client = match scheme {
        "redis-cluster" => {
            let connection = ClusterClient::new(nodes)?.get_async_connection().await?;
            return Ok(Connection::Cluster(connection));
        }
        "redis-sentinel" => Sentinel::build(nodes)?.async_master_for(group, None).await?,
        _ => redis::Client::open(url)?,
    };
    let config = AsyncConnectionConfig::new().set_response_timeout(Some(TIMEOUT));
    Ok(Connection::Server(client.get_multiplexed_async_connection_with_config(&config).await?))
}

/// Stands for a call to another service. The harness answers, and may cause a fault first.
async fn checkpoint(name: &str, sale: &str) {
    println!("{name} {sale}");
    let answer = spawn_blocking(|| io::stdin().read_line(&mut String::new())).await;
    if !matches!(answer, Ok(Ok(1..))) {
        process::exit(0);
    }
}

const RETRY: Duration = Duration::from_millis(50);
const POLL: Duration = Duration::from_millis(5);
const LOCK: &str = "{soak}lock";
const STOCK: &str = "{soak}stock";
const SALES: &str = "{soak}sales";
/// As in go-redis and redis-py, and longer than a stop, so that a late request gets its reply.
const TIMEOUT: Duration = Duration::from_secs(5);
