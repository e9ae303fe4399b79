//! The work `sell` of a sale, with plain commands.

use redis::AsyncCommands;
use redis::aio::MultiplexedConnection;

use crate::libraries::Failure;

/// The data beside one lock.
#[derive(Clone)]
pub struct Shop {
    data: MultiplexedConnection,
    stock: String,
    orders: String,
    replicas: u32,
}

impl Shop {
    /// `WAIT` blocks the connection, so it must not be that of the lock.
    pub fn new(data: MultiplexedConnection, key: &str, replicas: u32) -> Self {
        Self { data, stock: format!("{key}:stock"), orders: format!("{key}:orders"), replicas }
    }

    /// Sells one item to a new order.
    pub async fn deduct(&mut self) -> Result<(), Failure> {
        let order_id = format!("{:032x}", rand::random::<u128>());
        let is_sold: bool = self.data.sismember(&self.orders, &order_id).await?;
        if is_sold {
            return Err("the order is not new".into());
        }
        let left: i64 = self.data.get(&self.stock).await?;
        if left <= 0 {
            return Err("sold out".into());
        }
        // An atomic pipeline ends with EXEC, so WAIT would need another round trip.
        let mut writes = redis::pipe();
        writes.cmd("MULTI").ignore();
        writes.set(&self.stock, left - 1).ignore();
        writes.sadd(&self.orders, &order_id).ignore();
        writes.cmd("EXEC").ignore();
        if self.replicas == 0 {
            return Ok(writes.exec_async(&mut self.data).await?);
        }
        writes.cmd("WAIT").arg(self.replicas).arg(REPLICA_WAIT_MS);
        let (confirmed,): (u32,) = writes.query_async(&mut self.data).await?;
        if confirmed < self.replicas {
            return Err("too few replicas have the sale".into());
        }
        Ok(())
    }
}

/// As long as a commit of tenure waits.
const REPLICA_WAIT_MS: u32 = 1_000;
