//! Credentials that expire, and sources that fail.

use std::{
    future::pending,
    sync::{
        Arc,
        atomic::{AtomicU32, Ordering::SeqCst},
    },
    thread,
};

use tenure::{
    blocking::{Client, Lock},
    error::{AcquireError, NodeErrorKind},
    options::Credentials,
};
use tenure_testkit::{
    Refusal, RefusingProxy, Restriction, Server, ServerKind, eventually, unique_key,
};

use super::renewal::{RENEWED_TTL, await_renewal};
use crate::{
    LIMIT, LONG, ms,
    results::{kind_of, node_error},
    secs,
    servers::{calls, with_each_kind},
};

/// A server that accepts the passwords `p0` to `p99` of a user.
fn server(kind: ServerKind) -> Server {
    let server = Server::builder(kind).tcp().start();
    let passwords: Vec<_> = (0..100).map(|number| format!(">p{number}")).collect();
    let rights = ["ACL", "SETUSER", "app", "on", "~*", "&*", "+@all"].into_iter();
    let user: Vec<_> = rights.chain(passwords.iter().map(String::as_str)).collect();
    assert!(server.cmd(&user).is_ok());
    server
}

/// A client that gets the next password at each question, valid for a second.
fn connect(url: &str, asked: &Arc<AtomicU32>) -> Client {
    let asked = Arc::clone(asked);
    let client = tenure::Client::builder().address(url).credentials(async move |_| {
        // It needs a tokio runtime.
        tokio::time::sleep(ms(1)).await;
        let number = asked.fetch_add(1, SeqCst);
        Ok(Credentials::new("app", format!("p{number}")).expires_in(secs(1)))
    });
    client.connect().unwrap().into()
}

/// The ids of the connections of the user.
fn connections(server: &Server) -> Vec<String> {
    let clients = server.cmd(&["CLIENT", "LIST"]);
    let lines = clients.text().unwrap().lines().filter(|line| line.contains("user=app"));
    lines.map(|line| line.split(' ').next().unwrap().to_owned()).collect()
}

fn lock(client: &Client, key: &str) -> Lock {
    // With `min_validity`, a lease that is handed over does not begin with a short TTL.
    client.lock(key).ttl(LONG).min_validity(LIMIT).max_wait(LIMIT)
}

/// With RESP3, and with RESP2, where a connection of its own listens to notifications.
#[test]
fn connections_log_in_again_before_credentials_expire_and_nothing_else_changes() {
    with_each_kind(|kind| {
        let server = server(kind);
        let older = Restriction::OldProtocol.before(&server);
        for (url, listening) in [(server.url(), 0), (older.url(), 2)] {
            let key = unique_key("renewed");
            let asked = Arc::new(AtomicU32::new(0));
            let client = connect(&url, &asked);
            let waiting = connect(&url, &asked);
            let guard = lock(&client, &key).acquire().unwrap();
            thread::scope(|scope| {
                let waiters: Vec<_> = (1..=3)
                    .map(|place| {
                        let waiting = &waiting;
                        let key = &key;
                        let waiter = scope.spawn(move || lock(waiting, key).acquire().unwrap());
                        eventually(LIMIT, "it has its place", || {
                            lock(&client, key).inspect().unwrap().waiting == Some(place)
                        });
                        waiter
                    })
                    .collect();
                let before = connections(&server);
                assert_eq!(before.len(), 2 + listening, "{kind}");
                // A connection that listens unsubscribes for a new login.
                let logins = || ["auth", "unsubscribe"].map(|name| calls(&server, name));
                let [all, of_listening] = logins();
                eventually(LIMIT, "each logs in again, and then again", || {
                    let [all_now, of_listening_now] = logins();
                    all_now >= all + 4 + 2 * listening as i64
                        && of_listening_now >= of_listening + 2 * listening as i64
                });
                assert_eq!(connections(&server), before, "{kind}: no connection was replaced");
                assert_eq!(lock(&client, &key).inspect().unwrap().waiting, Some(3), "{kind}");
                let mut last = guard.fencing_token();
                guard.release().unwrap();
                for waiter in waiters {
                    let guard = waiter.join().unwrap();
                    assert!(guard.fencing_token() > last, "{kind}: in their order");
                    last = guard.fencing_token();
                    guard.release().unwrap();
                }
            });
        }
    });
}

/// A server that refuses a login leaves the connection as it was.
#[test]
fn refused_new_credentials_cost_no_lock_and_no_connection() {
    let server = server(ServerKind::Redis70);
    let asked = Arc::new(AtomicU32::new(0));
    let number = Arc::clone(&asked);
    let client = tenure::Client::builder().address(server.url()).credentials(async move |_| {
        let password = if number.fetch_add(1, SeqCst) == 1 { "wrong" } else { "p0" };
        Ok(Credentials::new("app", password).expires_in(secs(1)))
    });
    let client = Client::from(client.connect().unwrap());
    let guard = lock(&client, &unique_key("kept")).acquire().unwrap();
    let before = connections(&server);
    eventually(LIMIT, "it is asked again after the refusal", || asked.load(SeqCst) >= 4);
    let log = format!("{:?}", server.cmd(&["ACL", "LOG"]));
    assert!(log.contains("auth"), "{log}");
    assert_eq!(connections(&server), before);
    guard.release().unwrap();
}

/// How a source behaves, by its number.
const MODES: [(u32, &str); 4] =
    [(1, "no token today"), (2, "it panicked"), (3, "no answer"), (4, "no answer")];

/// A client whose source behaves as `mode` says; `0` is success.
fn with_mode(url: &str, mode: &Arc<AtomicU32>) -> Client {
    let mode = Arc::clone(mode);
    let client = tenure::Client::builder().address(url).credentials(async move |_| {
        match mode.load(SeqCst) {
            0 => {}
            1 => return Err("no token today".into()),
            // Without the panic hook, which can take seconds to print a backtrace.
            2 => std::panic::resume_unwind(Box::new("the secret p0")),
            3 => pending().await,
            _ => eventually(LIMIT * 3, "the source may go on", || mode.load(SeqCst) == 0),
        }
        Ok(Credentials::new("app", "p0"))
    });
    client.connect().unwrap().into()
}

/// An error, a panic, and an answer that never comes or blocks its thread.
#[test]
fn a_source_that_fails_is_named_and_costs_no_lock() {
    thread::scope(|scope| {
        for (failing, error_text) in MODES {
            let server = server(ServerKind::Redis70);
            let mode = Arc::new(AtomicU32::new(failing));
            scope.spawn(move || {
                let client = with_mode(&server.url(), &mode);
                let key = unique_key("source");
                let error = lock(&client, &key).try_acquire().unwrap_err();
                assert_eq!(node_error(&error).kind(), NodeErrorKind::NoCredentials, "{error}");
                assert!(error.to_string().contains(error_text), "{error}");
                assert!(!error.to_string().contains("p0"), "{error}");
                mode.store(0, SeqCst);
                let guard = client.lock(&key).ttl(RENEWED_TTL).acquire_within(LIMIT).unwrap();
                mode.store(failing, SeqCst);
                for _ in 0..2 {
                    server.cmd(&["CLIENT", "KILL", "USER", "app"]);
                    await_renewal(&guard.lease());
                }
                guard.release().unwrap();
                mode.store(0, SeqCst);
            });
        }
    });
}

/// The source answers only after the first attempt has timed out.
#[test]
fn a_wait_without_a_limit_outlasts_a_slow_first_answer_of_the_source() {
    let server = server(ServerKind::Redis70);
    let mode = Arc::new(AtomicU32::new(4));
    let client = with_mode(&server.url(), &mode);
    let lock = client.lock(unique_key("cold")).ttl(LONG);
    thread::scope(|scope| {
        let waiter = scope.spawn(|| lock.acquire());
        // Each try takes as long as an attempt of the waiter does.
        for _ in 0..2 {
            assert_eq!(kind_of(lock.try_acquire()), NodeErrorKind::NoCredentials);
        }
        mode.store(0, SeqCst);
        waiter.join().unwrap().unwrap().release().unwrap();
    });
}

/// The source answers shortly before the attempt times out. A timeout of the server would end a wait.
#[test]
fn a_source_that_leaves_the_server_no_time_is_named() {
    let server = server(ServerKind::Redis70);
    let client = tenure::Client::builder().address(server.url()).credentials(async |_| {
        tokio::time::sleep(ms(1_900)).await;
        Ok(Credentials::new("app", "p0"))
    });
    let client = Client::from(client.connect().unwrap());
    let _frozen = server.freeze_process();

    let tried = client.lock(unique_key("cold")).ttl(LONG).try_acquire();

    assert_eq!(kind_of(tried), NodeErrorKind::NoCredentials);
}

/// Some services end the login of an open connection, and not the connection.
#[test]
fn a_login_that_the_server_ends_is_repeated() {
    let server = server(ServerKind::Redis70);
    let asked = Arc::new(AtomicU32::new(0));
    let ends = Arc::new(AtomicU32::new(0));
    let ended = Arc::clone(&ends);
    let service = RefusingProxy::to(&server, move |command| {
        let is_op = command[0].starts_with(b"EVAL");
        let is_over = is_op && ended.swap(0, SeqCst) == 1;
        is_over.then(|| Refusal::Error("NOAUTH Authentication required.".into()))
    });
    let client = connect(&service.url(), &asked);
    let guard = client.lock(unique_key("ended")).ttl(RENEWED_TTL).acquire().unwrap();
    let before = connections(&server);
    ends.store(1, SeqCst);
    eventually(LIMIT, "there is another connection", || {
        let now = connections(&server);
        !now.is_empty() && now != before
    });
    // The refused renewal may have been repeated already.
    await_renewal(&guard.lease());
}

#[test]
fn refused_credentials_are_an_error_that_shows_no_secret() {
    let server = server(ServerKind::Redis70);
    let client = tenure::Client::builder()
        .address(server.url())
        .credentials(async |_| Ok(Credentials::new("app", "hunter2")));
    let client = Client::from(client.connect().unwrap());
    let error = lock(&client, "refused").acquire().unwrap_err();
    let AcquireError::NoQuorum(_) = &error else { panic!("{error:?}") };
    let text = format!("{error} {error:?} {client:?}");
    assert!(text.contains("WRONGPASS") && !text.contains("hunter2"), "{text}");
    assert_eq!(kind_of::<()>(Err(error)), NodeErrorKind::Denied);
}
