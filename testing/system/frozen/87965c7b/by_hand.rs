// What `api.rs` of the release 87965c7b cannot express: a batcher's worker and calls, and
// `read_all`, are `Send`, and tuples are replies.

use std::collections::HashMap;
use std::time::Duration;

use tenure::data::{Data, FromReply, cmd};
use tenure::{Batcher, Client, Lease};

type Error = Box<dyn std::error::Error + Send + Sync>;

async fn sell_all(_: Lease, _: u32, _: Vec<(String, i64)>) -> Result<HashMap<String, bool>, Error> {
    Ok(HashMap::new())
}

fn a_batcher_can_be_spawned(client: Client, wait: Duration) -> Result<(), Error> {
    let lock_of = move |sku: &u32| client.lock(format!("stock:{sku}"));
    let (sales, worker) = Batcher::pair(lock_of.clone(), sell_all, wait, 100, tokio::time::sleep)?;
    tokio::spawn(worker);
    tokio::spawn(async move { sales.submit(7, "a", 1).await });
    let _with_the_default_size = Batcher::pair(lock_of, sell_all, wait, None, tokio::time::sleep)?;
    Ok(())
}

fn reads_can_be_spawned(data: Data, keys: Vec<String>) {
    tokio::spawn(async move {
        data.read_all::<Vec<Option<i64>>>(keys.iter().map(|key| cmd("GET", key))).await
    });
}

fn is_reply<T: FromReply>() {}

/// Checks the tuple of these types, and each shorter one.
macro_rules! tuples {
    () => {};
    ($first:ty $(, $other:ty)*) => {
        const _: fn() = is_reply::<($first, $($other),*)>;
        tuples!($($other),*);
    };
}

tuples!(i8, i16, i32, i64, u16, u32, u64, f64, bool, String, Vec<u8>, Option<i64>);
