// What `api.rs` cannot express about the last release: futures of generic functions that are `Send`
// if their work or connection is, and the types that are arguments and replies.

use std::borrow::Cow;
use std::collections::{BTreeMap, HashMap};
use std::pin::Pin;
use std::time::Duration;

use redis::aio::MultiplexedConnection;
use tenure::data::{Data, FromReply, Reply, ToArgument, cmd};
use tenure::fence::Dialect;
use tenure::{Batcher, Client, Lease};

fn work_under_a_lock_can_be_spawned(lock: tenure::Lock) {
    tokio::spawn(async move { lock.run(async |lease| lease.fencing_token()).await });
}

type AnyError = Box<dyn std::error::Error + Send + Sync>;

fn fallible_work_under_a_lock_can_be_spawned(lock: tenure::Lock) {
    tokio::spawn(async move { lock.run_fallible(async |_| Ok(())).await });
}

fn typed_work_under_a_lock_can_be_spawned(lock: tenure::Lock) {
    tokio::spawn(async move { lock.run_typed(async |_| Ok::<(), AnyError>(())).await });
}

fn work_under_a_set_can_be_spawned(set: tenure::LockSet) {
    tokio::spawn(async move { set.run(async |leases| leases.len()).await });
}

fn fallible_work_under_a_set_can_be_spawned(set: tenure::LockSet) {
    tokio::spawn(async move { set.run_fallible(async |_| Ok(())).await });
}

fn typed_work_under_a_set_can_be_spawned(set: tenure::LockSet) {
    tokio::spawn(async move { set.run_typed(async |_| Ok::<(), AnyError>(())).await });
}

fn work_of_a_leader_can_be_spawned(election: tenure::Election) {
    tokio::spawn(async move { election.lead("a", async |lease| lease.fencing_token()).await });
}

fn fallible_work_of_a_leader_can_be_spawned(election: tenure::Election) {
    tokio::spawn(async move { election.lead_fallible("a", async |_| Ok(())).await });
}

fn typed_work_of_a_leader_can_be_spawned(election: tenure::Election) {
    tokio::spawn(async move { election.lead_typed("a", async |_| Ok::<(), AnyError>(())).await });
}

fn work_of_an_owner_can_be_spawned(owner: tenure::Owner, lock: tenure::Lock) {
    tokio::spawn(async move { owner.run(&lock, async |lease| lease.fencing_token()).await });
}

fn fallible_work_of_an_owner_can_be_spawned(owner: tenure::Owner, lock: tenure::Lock) {
    tokio::spawn(async move { owner.run_fallible(&lock, async |_| Ok(())).await });
}

fn typed_work_of_an_owner_can_be_spawned(owner: tenure::Owner, lock: tenure::Lock) {
    tokio::spawn(async move { owner.run_typed(&lock, async |_| anyhow::Ok(())).await });
}

fn work_of_an_election_can_be_spawned(election: tenure::Election) {
    tokio::spawn(async move { election.run("a", async |lease| lease.fencing_token()).await });
}

fn fallible_work_of_an_election_can_be_spawned(election: tenure::Election) {
    tokio::spawn(async move { election.run_fallible("a", async |_| Ok(())).await });
}

fn typed_work_of_an_election_can_be_spawned(election: tenure::Election) {
    tokio::spawn(async move { election.run_typed("a", async |_| anyhow::Ok(())).await });
}

struct OwnedTransaction;

impl OwnedTransaction {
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

            fn fence(guard: $guard, mut tx: OwnedTransaction) {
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

struct Cents(i64);

impl ToArgument for Cents {
    fn to_argument(&self) -> Vec<u8> {
        self.0.to_argument()
    }
}

impl FromReply for Cents {
    fn from_reply(reply: Reply) -> Option<Self> {
        i64::from_reply(reply).map(Self)
    }
}

fn calls_can_be_spawned(data: Data, keys: Vec<String>) {
    tokio::spawn(async move {
        let price: Cents = data.read(cmd("GET", "price")).await?;
        data.commit(keys.iter().map(|key| cmd("SET", key).arg(&price))).await
    });
}

fn is_argument<T: ToArgument + ?Sized>() {}

fn is_reply<T: FromReply>() {}

macro_rules! each {
    ($check:ident: $($kind:ty),*) => {
        $(const _: fn() = $check::<$kind>;)*
    };
}

each!(is_argument: i8, i16, i32, i64, i128, isize, u8, u16, u32, u64, u128, usize, f32, f64);
each!(is_argument: str, &str, String, Cow<'_, str>, [u8], [u8; 3], Vec<u8>);
each!(is_reply: i8, i16, i32, i64, i128, isize, u16, u32, u64, u128, usize, f32, f64);
each!(is_reply: bool, String, Vec<u8>, Option<Cents>, Vec<Cents>);
each!(is_reply: HashMap<String, Cents>, BTreeMap<String, Cents>);

async fn sell_all(
    _: Lease,
    _: u32,
    _: Vec<(String, i64)>,
) -> Result<HashMap<String, bool>, AnyError> {
    Ok(HashMap::new())
}

fn a_batcher_can_be_spawned(client: Client, wait: Duration) -> Result<(), AnyError> {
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

macro_rules! updates_can_be_spawned {
    ($handle:ty) => {
        const _: () = {
            fn update(handle: $handle, keys: Vec<String>) {
                tokio::spawn(async move {
                    let reads = keys.iter().map(|key| cmd("GET", key));
                    let decide = async |counts: Vec<i64>| Ok((vec![cmd("DEL", "a")], counts.len()));
                    handle.update(reads, decide).await
                });
            }
        };
    };
}

updates_can_be_spawned!(tenure::Lock);
updates_can_be_spawned!(tenure::LockSet);

/// Checks the tuple of these types, and each shorter one.
macro_rules! tuples {
    () => {};
    ($first:ty $(, $other:ty)*) => {
        const _: fn() = is_reply::<($first, $($other),*)>;
        tuples!($($other),*);
    };
}

tuples!(i8, i16, i32, i64, u16, u32, u64, f64, bool, String, Vec<u8>, Option<i64>);
