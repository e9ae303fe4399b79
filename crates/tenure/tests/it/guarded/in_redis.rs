//! Reads and commits over the connections of redis-rs.

use std::time::{Duration, Instant};

use redis::{Commands as _, Connection, ConnectionLike, RedisResult, Value, cmd, pipe};
use tenure::{
    Lease, LockOptions, Renewal,
    blocking::{Lock, LockGuard, Owner},
    error::{ErrorKind, GuardError, RunError, WorkError},
    fence::Leases,
    job::{Once, Period},
};
use tenure_testkit::{Proxy, Server, ServerKind, unique_key};

use super::assert_fails;
use crate::{
    LONG,
    servers::{any, connect, get, private},
};

fn open(url: &str) -> Connection {
    redis::Client::open(url).unwrap().get_connection().unwrap()
}

/// Only a request shows its holder that it is lost: nothing renews it, and its TTL is too long to
/// end.
fn lock_at(server: &Server, key: &str) -> Lock {
    connect(&server.url()).lock(key).with_options(unwatched())
}

fn unwatched() -> LockOptions {
    LockOptions::new().ttl(LONG).renewal(Renewal::Manual)
}

/// Raises a counter under a lease, and returns its value.
fn count(lease: &Lease, counter: &str) -> Result<i64, GuardError> {
    let mut data = open(&any().url());
    lease.commit_blocking(&mut data, pipe().incr(counter, 1))?;
    lease.read_blocking(&mut data, cmd("GET").arg(counter))
}

/// Sends each request twice, as a client does that has lost the first reply.
struct Repeating<F> {
    connection: Connection,
    between: F,
}

impl<F: FnMut()> ConnectionLike for Repeating<F> {
    fn req_packed_command(&mut self, command: &[u8]) -> RedisResult<Value> {
        let first = self.connection.req_packed_command(command)?;
        if matches!(first, Value::ServerError(_)) {
            return Ok(first);
        }
        (self.between)();
        self.connection.req_packed_command(command)
    }

    fn req_packed_commands(&mut self, _: &[u8], _: usize, _: usize) -> RedisResult<Vec<Value>> {
        unreachable!("a commit is one command")
    }

    fn get_db(&self) -> i64 {
        0
    }

    fn check_connection(&mut self) -> bool {
        true
    }

    fn is_open(&self) -> bool {
        true
    }
}

#[test]
fn every_exclusive_guard_commits() {
    let counter = unique_key("counter");
    let client = connect(&any().url());
    let lock = || client.lock(unique_key("lock"));
    let mut data = open(&any().url());
    let mut step = pipe();
    step.incr(&counter, 1);

    lock().acquire().unwrap().commit(&mut data, &step).unwrap();
    let handed = lock();
    let token = handed.acquire().unwrap().detach();
    handed.resume(token).unwrap().unwrap().commit(&mut data, &step).unwrap();
    let Once::Due(run) = lock().once(&Period::named("v7")).unwrap() else { panic!("not due") };
    run.commit(&mut data, &step).unwrap();
    let owner = Owner::new();
    owner.acquire(&lock()).unwrap().commit(&mut data, &step).unwrap();
    let set = client.lock_all([unique_key("b"), unique_key("a")]);
    set.acquire().unwrap().commit(&mut data, &step).unwrap();
    set.run(|leases| Leases::new(&leases).commit_blocking(&mut data, &step)).unwrap().unwrap();
    client.rw_lock(unique_key("rw")).write().acquire().unwrap().commit(&mut data, &step).unwrap();
    let prefixed = client.with_prefix("tenant:").lock(unique_key("lock"));
    prefixed.run(|lease| count(&lease, &counter)).unwrap().unwrap();
    let election = client.election(unique_key("leader"));
    assert_eq!(election.run("me", |lease| count(&lease, &counter)).unwrap().unwrap(), 9);
}

#[tokio::test(flavor = "multi_thread")]
async fn spawned_tasks_lose_no_update() {
    let stock = unique_key("stock");
    any().cmd(&["SET", &stock, "40"]);
    let lock = tenure::Client::connect(&any().url()).unwrap().lock(unique_key("lock"));
    let data = redis::Client::open(any().url()).unwrap();
    let data = data.get_multiplexed_async_connection().await.unwrap();
    let mut sellers = tokio::task::JoinSet::new();
    for _ in 0..40 {
        let lock = lock.clone().ttl(LONG).min_validity(LONG / 2);
        let mut data = data.clone();
        let stock = stock.clone();
        sellers.spawn(async move {
            lock.run_fallible(async |lease| {
                let left: i64 = lease.read(&mut data, cmd("GET").arg(&stock)).await?;
                Ok(lease.commit(&mut data, pipe().set(&stock, left - 1)).await?)
            })
            .await
        });
    }
    for sold in sellers.join_all().await {
        sold.unwrap();
    }
    assert_eq!(get(any(), &stock).text(), Some("0"));
}

#[tokio::test]
async fn a_refusal_in_the_work_is_a_loss_that_permits_a_retry() {
    let key = unique_key("lock");
    // Without key tracking, the engine does not learn of the loss first.
    let proxy = tenure_testkit::Restriction::NoTracking.before(any());
    let lock = tenure::Client::connect(&proxy.url()).unwrap().lock(&key).with_options(unwatched());
    let data = redis::Client::open(any().url()).unwrap();
    let mut data = data.get_multiplexed_async_connection().await.unwrap();
    let stock = format!("{{{key}}}:stock");

    let refused = lock.run_fallible(async |lease| {
        any().cmd(&["DEL", &key]);
        Ok(lease.commit(&mut data, pipe().set(&stock, 1)).await?)
    });
    let refused = refused.await.unwrap_err();
    assert!(matches!(refused, WorkError::Lock(RunError::Lost { .. })), "{refused}");
    assert!(refused.is_refused());
    assert!(refused.to_string().contains("nothing was written"), "{refused}");
    assert_eq!(get(any(), &stock).text(), None);

    let lost = lock.run_fallible(async |lease| {
        lease.commit(&mut data, pipe().set(&stock, 1)).await?;
        any().cmd(&["DEL", &key]);
        Ok(())
    });
    let lost = lost.await.unwrap_err();
    assert_eq!(lost.kind(), Some(ErrorKind::Lost));
    assert!(!lost.is_refused(), "the commit is stored");
}

#[test]
fn a_set_is_refused_once_any_lease_has_ended() {
    let [first, second, stock] = ["a", "b", "stock"].map(unique_key);
    let set = connect(&any().url()).lock_all([&first, &second]).with_options(unwatched());
    let guard = set.acquire().unwrap();
    any().cmd(&["SET", &second, "another library"]);
    let late = guard.commit(&mut open(&any().url()), pipe().set(&stock, 1));
    assert_fails(late, ErrorKind::Lost, &second);
    assert_eq!(get(any(), &stock).text(), None);
}

#[test]
fn a_released_lease_is_refused_during_its_minimum_hold() {
    let lock = lock_at(any(), &unique_key("lock")).min_hold(LONG / 2);
    let lease = lock.run(|lease| lease).unwrap();
    assert_fails(count(&lease, &unique_key("counter")), ErrorKind::Lost, "was released");
}

#[test]
fn a_repeated_commit_is_applied_once_even_after_the_lease() {
    let [key, stock] = ["lock", "stock"].map(unique_key);
    let guard = lock_at(any(), &key).acquire().unwrap();
    let mut data = Repeating { connection: open(&any().url()), between: || {} };
    guard.commit(&mut data, pipe().decr(&stock, 1)).unwrap();
    let between = || drop(any().cmd(&["DEL", &key]));
    let mut data = Repeating { connection: data.connection, between };
    guard.commit(&mut data, pipe().decr(&stock, 1)).unwrap();
    assert_eq!(get(any(), &stock).text(), Some("-2"));
}

#[test]
fn a_lost_reply_is_unknown_and_never_a_refusal() {
    let [key, stock] = ["lock", "stock"].map(unique_key);
    let guard = lock_at(any(), &key).acquire().unwrap();
    let proxy = Proxy::to(any());
    let mut data = open(&proxy.url());
    guard.commit(&mut data, pipe().decr(&stock, 1)).unwrap();
    proxy.drop_next_replies_then_cut(1);
    let error = guard.commit(&mut data, pipe().decr(&stock, 1)).unwrap_err();
    assert!(error.to_string().contains("may have been applied"), "{error}");
    let GuardError::Unavailable { cause: Some(cause), .. } = error else { panic!("{error}") };
    assert!(cause.is::<redis::RedisError>());
    assert_eq!(get(any(), &stock).text(), Some("-2"));
}

#[test]
fn a_failed_command_is_named_with_what_was_applied() {
    let [key, stock] = ["lock", "stock"].map(unique_key);
    let guard = lock_at(any(), &key).acquire().unwrap();
    let mut commands = pipe();
    commands.decr(&stock, 1).rpush(&stock, "x").decr(&stock, 1);
    let error = guard.commit(&mut open(&any().url()), &commands).unwrap_err();
    assert!(matches!(error, GuardError::CommandFailed { number: 2, .. }), "{error}");
    assert!(error.to_string().contains("WRONGTYPE"), "{error}");
    assert_eq!(get(any(), &stock).text(), Some("-1"));
}

#[test]
fn misuse_changes_no_data() {
    let [key, stock] = ["lock", "stock"].map(unique_key);
    let client = connect(&any().url());
    let guard = lock_at(any(), &key).acquire().unwrap();
    let mut data = open(&any().url());
    let refuses = |guard: &LockGuard, data: &mut Connection, words: &[&str], cause| {
        let mut commands = pipe();
        commands.set(&stock, 1).cmd(words[0]).arg(&words[1..]);
        assert_fails(guard.commit(data, &commands), ErrorKind::Invalid, cause);
    };
    refuses(&guard, &mut data, &["FLUSHALL"], "command 2 has no key");
    refuses(&guard, &mut data, &["GET", &stock], "(GET) is not among the writes");
    refuses(&guard, &mut data, &["DEL", &stock, "b"], "more than one key");
    refuses(&guard, &mut data, &["DEL", &key], "a key of the lock itself");
    let reader = client.rw_lock(unique_key("rw")).read().acquire().unwrap();
    refuses(&reader, &mut data, &["INCR", &stock], "readers and permit holders");
    let permit = client.semaphore(unique_key("pool"), 1).permit().acquire().unwrap();
    refuses(&permit, &mut data, &["INCR", &stock], "readers and permit holders");
    assert_fails(guard.commit(&mut data, &pipe()), ErrorKind::Invalid, "is empty");
    let write = guard.read::<i64>(&mut data, cmd("INCR").arg(&stock));
    assert_fails(write, ErrorKind::Invalid, "not among the reads");
    let none = Leases::new(&[]).commit_blocking(&mut data, pipe().set(&stock, 1));
    assert_fails(none, ErrorKind::Invalid, "no lease");
    assert_eq!(data.exists(&stock), Ok(false));

    cmd("SELECT").arg(1).exec(&mut data).unwrap();
    refuses(&guard, &mut data, &["INCR", &stock], "another database");
    assert_eq!(data.exists(&stock), Ok(false));
    guard.release().unwrap();
}

#[test]
fn a_commit_has_at_most_ten_thousand_commands() {
    let [key, stock] = ["lock", "stock"].map(unique_key);
    let guard = lock_at(any(), &key).acquire().unwrap();
    let mut data = open(&any().url());
    let mut commands = pipe();
    for _ in 0..10_000 {
        commands.incr(&stock, 1);
    }
    guard.commit(&mut data, &commands).unwrap();
    let too_many = guard.commit(&mut data, commands.incr(&stock, 1));
    assert_fails(too_many, ErrorKind::Invalid, "the limit is 10000");
    assert_eq!(data.get(&stock), Ok(10_000));
}

#[test]
fn a_commit_succeeds_only_once_the_replica_has_it() {
    let primary = private().tcp().args(["--repl-diskless-sync-delay", "0"]).start();
    let replica = private().tcp().start();
    replica.cmd(&["REPLICAOF", "127.0.0.1", &primary.port().unwrap().to_string()]);
    let lock = connect(&(primary.url() + "?replicas=1")).lock("lock").with_options(unwatched());
    let guard = lock.acquire_within(LONG).unwrap();
    let mut data = open(&primary.url());
    guard.commit(&mut data, pipe().set("stock", 9)).unwrap();
    assert_eq!(get(&replica, "stock").text(), Some("9"));

    replica.cmd(&["REPLICAOF", "NO", "ONE"]);
    let unconfirmed = guard.commit(&mut data, pipe().set("stock", 8));
    assert_fails(unconfirmed, ErrorKind::Unavailable, "replicas have not confirmed");
    assert_eq!(get(&replica, "stock").text(), Some("9"));
}

#[test]
fn a_server_with_an_earlier_grant_is_an_outage_and_no_bad_input() {
    let [key, stock] = ["lock", "stock"].map(unique_key);
    let former_primary = Server::start(ServerKind::any());
    lock_at(&former_primary, &key).run(|_| ()).unwrap();
    let guard = lock_at(any(), &key).acquire().unwrap();
    let read = guard.read::<Option<i64>>(&mut open(&former_primary.url()), cmd("GET").arg(stock));
    assert_fails(read, ErrorKind::Unavailable, "former primary");
    guard.release().unwrap();
}

#[test]
fn a_missing_permission_is_found_before_the_first_write() {
    let server = private().start();
    let guard = lock_at(&server, "{stock}:lock").acquire().unwrap();
    let commit_as = |rules: &[&str]| {
        server.cmd(&[&["ACL", "SETUSER", "shop", "reset", "on", "nopass"], rules].concat());
        let mut data = open(&server.url());
        cmd("AUTH").arg("shop").arg("any").exec(&mut data).unwrap();
        guard.commit(&mut data, pipe().set("stock", 1).rpush("{stock}:sales", 1))
    };
    assert_fails(commit_as(&["~*", "+@all", "-rpush"]), ErrorKind::Invalid, "(RPUSH) is not");
    assert_fails(commit_as(&["~stock", "+@all"]), ErrorKind::Invalid, "keys beside the lock");
    assert_fails(commit_as(&["~*", "+@all", "-@scripting"]), ErrorKind::Invalid, "needs EVAL");
    assert_eq!(get(&server, "stock").text(), None);
    commit_as(&["~*", "+eval", "+get", "+set", "+rpush"]).unwrap();
}

#[test]
fn a_commit_leaves_one_receipt_beside_its_first_lock() {
    const RECEIPT_TTL: Duration = Duration::from_secs(120);
    let server = private().start();
    let mut data = open(&server.url());
    for (first, start) in [("a", "{a}:tenure.commit."), ("{a}:7", "{a}:7:tenure:commit.")] {
        let set = connect(&server.url()).lock_all(["{b}", first]).with_options(unwatched());
        let guard = set.acquire().unwrap();
        let began = Instant::now();
        guard.commit(&mut data, pipe().del("stock")).unwrap();

        let receipts: Vec<String> = data.keys("*commit*").unwrap();
        let [receipt] = receipts.as_slice() else { panic!("{receipts:?}") };
        let id = receipt.strip_prefix(start).expect(receipt);
        assert_eq!(format!("{:016x}", u64::from_str_radix(id, 16).unwrap()), id);
        let left = Duration::from_millis(data.pttl(receipt).unwrap());
        // The server rounds its clock to milliseconds.
        let passed = began.elapsed() + Duration::from_millis(1);
        assert!(left <= RECEIPT_TTL && left + passed >= RECEIPT_TTL, "{left:?} after {passed:?}");
        assert_eq!(server.cmd(&["GETDEL", receipt]).text(), Some(""));
        guard.release().unwrap();
    }
}

#[test]
fn receipts_are_not_listed_as_locks() {
    let server = private().start();
    let guard = lock_at(&server, "lock").acquire().unwrap();
    guard.commit(&mut open(&server.url()), pipe().del("stock")).unwrap();
    assert_eq!(server.cmd(&["DBSIZE"]).int(), 3, "the lock, its fence key and a receipt");
    let options = tenure::list::ListOptions::new().pattern("*lock*").other_libraries(true);
    let listed = connect(&server.url()).list(options).map(|lock| lock.unwrap().key.to_string());
    assert_eq!(listed.collect::<Vec<_>>(), ["lock"]);
}
