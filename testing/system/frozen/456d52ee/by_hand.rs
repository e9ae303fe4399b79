// What `api.rs` of the release 456d52ee cannot express: guarded calls whose futures are `Send` if
// their connections are. In that release, the closure of a spawned `fence` must borrow nothing.

use redis::aio::MultiplexedConnection;
use tenure::fence::Dialect;

struct Transaction;

impl Transaction {
    async fn first_value(&mut self, _: &str) -> std::io::Result<Option<i64>> {
        Ok(None)
    }
}

macro_rules! guarded_calls_can_be_spawned {
    ($guard:ty) => {
        const _: () = {
            fn read(guard: $guard, mut con: MultiplexedConnection, command: redis::Cmd) {
                tokio::spawn(async move { guard.read::<i64>(&mut con, &command).await });
            }

            fn commit(guard: $guard, mut con: MultiplexedConnection, commands: redis::Pipeline) {
                tokio::spawn(async move { guard.commit(&mut con, &commands).await });
            }

            fn fence(guard: $guard, mut tx: Transaction) {
                tokio::spawn(async move {
                    let run = async move |sql: String| tx.first_value(&sql).await;
                    guard.fence(Dialect::PostgreSql, run).await
                });
            }
        };
    };
}

guarded_calls_can_be_spawned!(tenure::Lease);
guarded_calls_can_be_spawned!(tenure::LockGuard);
guarded_calls_can_be_spawned!(tenure::LockSetGuard);
guarded_calls_can_be_spawned!(tenure::ReentrantGuard);
guarded_calls_can_be_spawned!(tenure::ReentrantSetGuard);
guarded_calls_can_be_spawned!(tenure::fence::Leases);
guarded_calls_can_be_spawned!(tenure::job::PeriodRun);

fn guarded_work_can_be_spawned(lock: tenure::Lock, mut con: MultiplexedConnection) {
    tokio::spawn(async move {
        lock.run_fallible(async |lease| {
            let left: i64 = lease.read(&mut con, redis::cmd("GET").arg("stock:7")).await?;
            Ok(lease.commit(&mut con, redis::pipe().set("stock:7", left - 1)).await?)
        })
        .await
    });
}
