//! The seller in Rust of the sale under faults. `../README.md` describes what it reads and writes.

mod harness;
mod in_redis;
mod in_sql;

use std::env;
use std::time::Duration;

use tenure::Client;
use tenure::error::{ErrorKind, GuardError};
use tokio::time::sleep;

use crate::harness::Failure;
use crate::in_redis::RedisShop;
use crate::in_sql::SqlShop;

enum Shop {
    Redis(RedisShop),
    Sql(SqlShop),
}

#[tokio::main(flavor = "current_thread")]
async fn main() -> Result<(), Failure> {
    let arguments: Vec<String> = env::args().skip(1).collect();
    let [locks, data, mode, ttl] = arguments.as_slice() else {
        return Err("usage: tenure-seller LOCKS DATA MODE TTL".into());
    };
    let is_guarded = mode == "guarded";
    let mut shop = if data.starts_with("redis") {
        Shop::Redis(RedisShop::new(data, is_guarded))
    } else {
        Shop::Sql(SqlShop::new(data, is_guarded)?)
    };
    let client = Client::connect(locks)?;
    let lock = client.lock("{soak}lock").ttl(Duration::from_millis(ttl.parse()?));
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
        let outcome = match &mut shop {
            Shop::Redis(shop) => shop.sell(&guard, &sale).await,
            Shop::Sql(shop) => shop.sell(&guard, &sale).await,
        };
        match outcome {
            Ok(()) => println!("sold {sale}"),
            Err(error) if is_refusal(&error) => println!("refused {sale}"),
            Err(error) => println!("failed {sale} {:?}", error.to_string()),
        }
        // A loss after the write does not change the outcome.
        drop(guard.release().await);
    }
    Ok(())
}

fn is_refusal(error: &Failure) -> bool {
    matches!(error.downcast_ref(), Some(GuardError::Refused(_)))
}

const RETRY: Duration = Duration::from_millis(50);
