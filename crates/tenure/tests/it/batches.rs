//! Acquisitions and releases that are queued together share a script.
//!
//! No request waits for others, so a test cannot force a batch. It repeats its calls with new keys,
//! and checks their answers each time, until the server has seen them in one script.

use std::{future::Future, pin::Pin};

use smol::{block_on, future::poll_once};
use tenure::{
    Client, LockGuard,
    error::{AcquireError, NodeErrorKind},
};
use tenure_core::script;
use tenure_testkit::{Monitor, Server, ServerKind, eventually, unique_key};

use crate::{
    LIMIT, LONG,
    nodes::{client_of, quorum_of},
    servers,
};

type Tried = Result<Option<LockGuard>, AcquireError>;
type Call<T> = Pin<Box<dyn Future<Output = T>>>;

fn try_acquire(client: &Client, key: &str) -> Call<Tried> {
    let lock = client.lock(key).ttl(LONG).node_limit(LIMIT);
    Box::pin(async move { lock.try_acquire().await })
}

/// Sends all calls without waiting in between. Returns them, to be awaited.
fn begin<T: 'static>(calls: Vec<Call<T>>) -> Vec<Call<T>> {
    let begin = |mut call: Call<T>| match block_on(poll_once(&mut call)) {
        Some(result) => Box::pin(async { result }),
        None => call,
    };
    calls.into_iter().map(begin).collect()
}

/// Tries of free locks, which keep the engine busy while the calls behind them are queued.
fn crowd(client: &Client, prefix: &str) -> Vec<Call<Tried>> {
    (0..40).map(|nth| try_acquire(client, &format!("{prefix}:crowd{nth}"))).collect()
}

/// Acquires and releases many free locks at once.
fn cycle(client: &Client, prefix: &str) {
    let guards = begin(crowd(client, prefix)).into_iter().map(|call| block_on(call).unwrap());
    let release = |guard: Option<LockGuard>| -> Call<_> { Box::pin(guard.unwrap().release()) };
    for release in begin(guards.map(release).collect()) {
        block_on(release).unwrap();
    }
}

/// Whether a line of MONITOR calls the script with this name, checked or not.
fn calls(line: &str, name: &str) -> bool {
    let mut forms = script::ALL.iter().filter(|script| script.name.ends_with(name));
    forms.any(|script| line.contains(script.sha1))
}

/// Cycles until the server has run a batch of acquisitions and one of releases.
fn until_batched(client: &Client, monitor: &mut Monitor, prefix: impl Fn() -> String) {
    let mut missing = vec!["acquire_batch", "release_batch"];
    eventually(LIMIT * 3, "both kinds of batch", || {
        cycle(client, &prefix());
        let lines = monitor.so_far();
        missing.retain(|name| !lines.iter().any(|line| calls(line, name)));
        missing.is_empty()
    });
}

/// Whether the server has ever been sent the script of a batch.
fn knows_batches(server: &Server) -> bool {
    let mut batches = script::ALL.iter().filter(|script| script.name.ends_with("_batch"));
    batches.any(|it| server.cmd(&["SCRIPT", "EXISTS", it.sha1]).array()[0].int() == 1)
}

/// Creates a user with the permissions of cb1315d for keys that begin with `order:`.
fn add_user(server: &Server) {
    let rules = "ACL SETUSER app on >pw ~order:* ~{order:* ~tenure:* resetchannels &tenure:* +eval \
                 +evalsha +get +getrange +set +del +exists +pexpire +pttl +time +type +zadd +zcount \
                 +zpopmin +zrange +zrangebyscore +zrank +zrem +zremrangebyrank +zremrangebyscore \
                 +zrevrangebyscore +zscore +subscribe +unsubscribe +publish +pubsub \
                 +client|tracking +client|caching +client|kill +info +select";
    assert!(server.cmd(&rules.split(' ').collect::<Vec<_>>()).is_ok());
}

fn as_user(url: &str) -> Client {
    Client::connect(&url.replacen("://", "://app:pw@", 1)).unwrap()
}

fn order() -> String {
    format!("order:{}", unique_key("batch"))
}

#[test]
fn the_documented_permissions_are_enough_for_batches() {
    for kind in ServerKind::ALL {
        let server = Server::builder(kind).tcp().start();
        add_user(&server);
        until_batched(&as_user(&server.url()), &mut server.monitor(), order);
        assert_eq!(server.cmd(&["ACL", "LOG"]).array().len(), 0, "{kind}");
    }
}

#[test]
fn locks_in_one_slot_of_a_cluster_share_scripts() {
    let server = Server::builder(ServerKind::Redis70).cluster().start();
    let client = Client::connect(&server.url()).unwrap();
    (0..10).for_each(|_| cycle(&client, &order()));
    until_batched(&client, &mut server.monitor(), || format!("{{{}}}", order()));
    let errors = server.cmd(&["INFO", "errorstats"]);
    assert!(!errors.text().unwrap().contains("CROSSSLOT"), "{errors:?}");
}

#[test]
fn each_server_of_a_quorum_gets_batches() {
    let nodes = quorum_of(ServerKind::ALL.into_iter().map(Server::start));
    drop(client_of(&nodes));
    let urls: Vec<_> = nodes.servers().iter().map(Server::url).collect();
    let client = Client::connect(&urls.join(",")).unwrap();
    for server in nodes.servers() {
        until_batched(&client, &mut server.monitor(), order);
    }
}

#[test]
fn no_batch_is_sent_where_the_address_or_the_level_forbids_it() {
    let server = Server::builder(ServerKind::Redis70).tcp().start();
    add_user(&server);
    assert!(server.cmd(&["ACL", "SETUSER", "app", "-client|tracking"]).is_ok());
    let turned_off = Client::connect(&format!("{}?batch=no", server.url())).unwrap();
    for client in [turned_off, as_user(&server.url())] {
        (0..20).for_each(|_| cycle(&client, &order()));
        assert!(!knows_batches(&server), "{client:?}");
    }
    until_batched(&Client::connect(&server.url()).unwrap(), &mut server.monitor(), order);
    assert!(knows_batches(&server));
}

#[test]
fn each_caller_of_a_batch_gets_its_own_answer() {
    let server = Server::builder(ServerKind::Redis70).tcp().start();
    add_user(&server);
    let client = as_user(&server.url());
    let mut monitor = server.monitor();
    until_batched(&client, &mut monitor, order);
    let refusals = || server.cmd(&["INFO", "commandstats"]).text().map(rejected_scripts).unwrap();
    // The forbidden key makes the server refuse its whole batch, so that is a case of its own.
    for has_forbidden_key in [false, true] {
        eventually(LIMIT * 3, "one script for all of them", || {
            let prefix = order();
            let [held, hash, damaged, given_up, free] =
                ["held", "hash", "damaged", "given-up", "free"].map(|it| format!("{prefix}:{it}"));
            server.cmd(&["SET", &held, "theirs", "PX", "60000"]);
            server.cmd(&["HSET", &hash, "a", "b"]);
            server.cmd(&["SET", &format!("{{{damaged}}}:tenure.fence"), "x"]);
            let mut keys = vec![&*held, &hash, &damaged, &given_up, &free, &free];
            keys.extend(has_forbidden_key.then_some("forbidden"));
            let refused_before = refusals();
            let mut all = crowd(&client, &prefix);
            all.extend(keys.iter().map(|key| try_acquire(&client, key)));
            let mut all = begin(all);
            let mut own = all.split_off(all.len() - keys.len());
            drop(own.remove(3));
            let answers: Vec<_> = own.into_iter().map(block_on).collect();
            assert!(all.into_iter().all(|call| matches!(block_on(call), Ok(Some(_)))));
            let [of_held, of_hash, of_damaged, first, second, forbidden @ ..] = &answers[..] else {
                panic!("{answers:?}")
            };
            assert!(matches!(of_held, Ok(None)), "{of_held:?}");
            assert!(matches!(of_hash, Err(AcquireError::NotALock { .. })), "{of_hash:?}");
            assert!(of_damaged.as_ref().is_err_and(|it| it.to_string().contains("fence key")));
            assert!(matches!((first, second), (Ok(Some(_)), Ok(None))), "{first:?}, {second:?}");
            for answer in forbidden {
                let Err(AcquireError::NoQuorum(none)) = answer else { panic!("{answer:?}") };
                assert_eq!(none.failed[0].kind(), NodeErrorKind::NoPermission);
            }
            eventually(LIMIT, "the caller that gave up", || !servers::exists(&server, &given_up));
            let has_all = |line: &String| {
                calls(line, "acquire_batch") && [&held, &free].iter().all(|it| line.contains(*it))
            };
            // The key is refused once in a batch, and once alone.
            if has_forbidden_key {
                return refusals() == refused_before + 2;
            }
            monitor.so_far().iter().any(has_all)
        });
    }
}

/// How many calls of scripts the server has refused before it ran them.
fn rejected_scripts(stats: &str) -> u64 {
    let of_scripts = stats.lines().filter(|line| line.starts_with("cmdstat_eval"));
    let counts = of_scripts.filter_map(|line| line.split("rejected_calls=").nth(1));
    counts.map(|rest| rest.split(',').next().unwrap().parse::<u64>().unwrap()).sum()
}
