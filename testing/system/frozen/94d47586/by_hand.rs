// What `api.rs` of the release 94d47586 cannot express: the future of `fence_with` is `Send`, even
// if the transaction borrows its connection, or is a trait object.

use std::pin::Pin;

use tenure::fence::Dialect;

type FirstValue<'a> = Pin<Box<dyn Future<Output = std::io::Result<Option<i64>>> + Send + 'a>>;

struct Connection;

struct Transaction<'a>(&'a mut Connection);

impl Transaction<'_> {
    async fn first_value(&mut self, _: &str) -> std::io::Result<Option<i64>> {
        Ok(None)
    }
}

trait AnyTransaction: Send {
    fn first_value(&mut self, sql: String) -> FirstValue<'_>;
}

macro_rules! fence_with_can_be_spawned {
    ($guard:ty) => {
        const _: () = {
            fn borrowing(guard: $guard, mut con: Connection) {
                tokio::spawn(async move {
                    let mut tx = Transaction(&mut con);
                    let fence = guard.fence_with(Dialect::PostgreSql, &mut tx, |tx, sql| {
                        Box::pin(async move { tx.first_value(&sql).await })
                    });
                    fence.await
                });
            }

            fn erased(guard: $guard, mut tx: Box<dyn AnyTransaction>) {
                tokio::spawn(async move {
                    guard.fence_with(Dialect::MySql, &mut *tx, |tx, sql| tx.first_value(sql)).await
                });
            }
        };
    };
}

fence_with_can_be_spawned!(tenure::Lease);
fence_with_can_be_spawned!(tenure::LockGuard);
fence_with_can_be_spawned!(tenure::LockSetGuard);
fence_with_can_be_spawned!(tenure::ReentrantGuard);
fence_with_can_be_spawned!(tenure::ReentrantSetGuard);
fence_with_can_be_spawned!(tenure::fence::Leases);
fence_with_can_be_spawned!(tenure::job::PeriodRun);
