//! Keeps the stock in Redis, through redis-rs.

use std::time::Duration;

use redis::aio::{ConnectionLike, MultiplexedConnection};
use redis::cluster::ClusterClient;
use redis::cluster_async::ClusterConnection;
use redis::sentinel::Sentinel;
use redis::{AsyncConnectionConfig, Client, RedisResult};
use tenure::LockGuard;

use crate::harness::{Failure, checkpoint};

pub struct RedisShop {
    url: String,
    is_guarded: bool,
    connection: Option<Connection>,
}

enum Connection {
    Server(MultiplexedConnection),
    Cluster(ClusterConnection),
}

impl RedisShop {
    pub fn new(url: &str, is_guarded: bool) -> Self {
        Self { url: url.to_owned(), is_guarded, connection: None }
    }

    /// Deducts one item, and stores the sale. After an error, the next sale connects again.
    pub async fn sell(&mut self, guard: &LockGuard, sale: &str) -> Result<(), Failure> {
        let mut connection = match self.connection.take() {
            Some(connection) => connection,
            None => connect(&self.url).await?,
        };
        match &mut connection {
            Connection::Server(con) => self.sell_over(con, guard, sale).await?,
            Connection::Cluster(con) => self.sell_over(con, guard, sale).await?,
        }
        self.connection = Some(connection);
        Ok(())
    }

    async fn sell_over(
        &self,
        con: &mut (impl ConnectionLike + Send),
        guard: &LockGuard,
        sale: &str,
    ) -> Result<(), Failure> {
        checkpoint("reading", sale).await;
        let left: i64 = if self.is_guarded {
            guard.read(con, redis::cmd("GET").arg(STOCK)).await?
        } else {
            redis::cmd("GET").arg(STOCK).query_async(con).await?
        };
        checkpoint("writing", sale).await;
        let mut writes = redis::pipe();
        writes.set(STOCK, left - 1).rpush(SALES, sale);
        if self.is_guarded {
            guard.commit(con, &writes).await?;
        } else {
            writes.atomic().exec_async(con).await?;
        }
        Ok(())
    }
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
        _ => Client::open(url)?,
    };
    let config = AsyncConnectionConfig::new().set_response_timeout(Some(TIMEOUT));
    Ok(Connection::Server(client.get_multiplexed_async_connection_with_config(&config).await?))
}

const STOCK: &str = "{soak}stock";
const SALES: &str = "{soak}sales";
/// As in go-redis and redis-py, and longer than a stop, so that a late request gets its reply.
const TIMEOUT: Duration = Duration::from_secs(5);
