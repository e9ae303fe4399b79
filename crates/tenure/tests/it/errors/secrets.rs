//! No message and no `Debug` output contains passwords or tokens.

use std::{error::Error, time::Duration};

use tenure::{
    Client, LockOptions, blocking,
    error::{AcquireError, ConfigError, NodeErrorKind},
};
use tenure_testkit::{Server, ServerKind, eventually, unique_key};

use crate::{
    LIMIT,
    servers::{any, get},
};

#[test]
fn debug_shows_no_token() {
    let client = blocking::Client::connect(&any().url()).unwrap();
    let key = unique_key("debug");
    let lock = client.lock(&key);
    let guard = lock.acquire().unwrap();
    let value = get(any(), &key);
    let (secret, label) = value.text().unwrap().split_once('@').unwrap();
    let inspection = lock.inspect().unwrap();
    let shown = [
        format!("{guard:?} {guard:#?}"),
        format!("{:?} {:#?}", guard.lease(), guard.lease()),
        format!("{:?} {:#?}", guard.token(), guard.token()),
        format!("{client:?} {lock:?} {inspection:?}"),
        inspection.held.unwrap().holder.to_string(),
    ];
    for text in &shown {
        assert!(!text.contains(secret), "{text}");
    }
    assert!(shown[0].contains(&key), "{}", shown[0]);
    assert!(shown[2].contains(label), "{}", shown[2]);
    // A guard shows what its holder needs, and no internals.
    let fields = format!("{guard:?}");
    assert!(fields.starts_with("LockGuard { key: LockKey("), "{fields}");
    assert!(fields.contains("fencing_token") && fields.contains("valid_for"), "{fields}");
    guard.release().unwrap();
}

#[test]
fn errors_show_only_the_length_of_a_foreign_value() {
    let client = blocking::Client::connect(&any().url()).unwrap();
    let key = unique_key("foreign");
    let lock = client.lock(&key);
    let guard = lock.acquire().unwrap();
    any().cmd(&["SET", &key, "S3CRET-session"]);
    let lost = guard.release().unwrap_err();
    let busy = lock.acquire_within(Duration::ZERO).unwrap_err();
    for text in [format!("{lost} {lost:?}"), format!("{busy} {busy:?}")] {
        assert!(text.contains("value of 14 bytes") && !text.contains("S3CRET"), "{text}");
    }
}

/// Connecting sends nothing, so these servers need not exist.
#[test]
fn debug_of_client_and_lock_shows_servers_and_key_but_no_login() {
    let user = "alice";
    let client = Client::connect(&format!(
        "redis://{user}:{PASSWORD}@10.0.0.5:6380/2 redis://:{PASSWORD}@[fe80::1%eth0], \
         redis+unix://{user}:{PASSWORD}@/run/redis.sock"
    ));
    let client = client.unwrap();
    let lock = client.lock("order:7").with_options(LockOptions::new().ttl(LIMIT));
    let options = lock.options().clone();
    let twin = blocking::Client::from(client.clone());
    let twin_lock = twin.lock("order:7").with_options(options.clone());
    let shown = [format!("{client:?}"), format!("{lock:?}")];
    assert_eq!(shown, [format!("{twin:?}"), format!("{twin_lock:?}")]);
    let servers = "servers: [\"10.0.0.5:6380/2\", \"[fe80::1%eth0]:6379\", \"/run/redis.sock\"]";
    let label = format!("/{}", std::process::id());
    let client_begin = format!("Client {{ {servers}, is_running: true, ");
    assert!(shown[0].starts_with(&client_begin) && shown[0].contains(&label), "{}", shown[0]);
    assert_eq!(
        shown[1],
        format!(
            "Lock {{ key: LockKey(order:7), {servers}, is_running: true, options: {options:?} }}"
        )
    );
    let bad = format!("{:?}", client.lock(""));
    for text in shown.iter().chain([&bad, &format!("{client:#?} {twin_lock:#?}")]) {
        assert!(!text.contains(PASSWORD) && !text.contains(user), "{text}");
    }
    assert!(bad.starts_with(&format!("Lock {{ key: {}, ", tenure::KeyError::Empty)), "{bad}");
    twin.close().unwrap();
    // The thread ends right after it has reported that.
    eventually(LIMIT, "its engine has stopped", || {
        format!("{client:?}").contains("is_running: false")
    });
}

const PASSWORD: &str = "hunter2-s3cret";

/// All texts of an error: itself, its causes, and their `Debug` output.
fn everything(error: &(dyn Error + 'static)) -> String {
    let mut text = format!("{error:?} {error:#?}");
    let mut next = Some(error);
    while let Some(error) = next {
        text += &format!(" {error}");
        next = error.source();
    }
    text
}

#[test]
fn passwords_are_in_no_message() {
    let server = Server::builder(ServerKind::Redis70).tcp().password("another").start();
    let port = server.port().unwrap();
    for user in ["", "alice", PASSWORD] {
        let url = format!("redis://{user}:{PASSWORD}@127.0.0.1:{port}/2");
        let client = blocking::Client::connect(&url).unwrap();
        let lock = client.lock(unique_key("password"));
        let refused = lock.acquire().unwrap_err();
        let AcquireError::NoQuorum(none) = &refused else { panic!("{refused:?}") };
        assert_eq!(none.failed[0].kind(), NodeErrorKind::Denied, "{refused:?}");
        assert!(!none.failed[0].is_retryable());
        let inspected = lock.inspect().unwrap_err();
        let text = [
            everything(&refused),
            everything(&inspected),
            format!("{client:?} {client:#?} {lock:?} {lock:#?}"),
        ];
        for text in text {
            assert!(!text.contains(PASSWORD), "{text}");
        }
        // The message contains the server's own words, since they say what to do.
        assert!(everything(&refused).contains("WRONGPASS"), "{}", everything(&refused));
    }
}

#[test]
fn a_bad_address_is_reported_without_its_password() {
    let mut reported = 0;
    for address in [
        format!("redis://u:{PASSWORD}@host:port"),
        format!("redis://u:{PASSWORD}@host:99999"),
        format!("redis://u:{PASSWORD}@host/notanumber"),
        format!("redis://u:{PASSWORD}@host/1?what=ever"),
        format!("redis://u:{PASSWORD}@"),
        format!("redis://u:{PASSWORD}@:1"),
        format!("redis+unix://u:{PASSWORD}@/tmp/s?db=x"),
        format!("http://u:{PASSWORD}@host"),
        format!("u:{PASSWORD}@host"),
        format!(":{PASSWORD}@host:6379"),
        format!("redis:/u:{PASSWORD}@host"),
    ] {
        let refused = blocking::Client::connect(&address);
        // A valid address causes no error.
        let Err(error @ ConfigError::Address { .. }) = refused else { continue };
        assert!(!everything(&error).contains(PASSWORD), "{address}: {}", everything(&error));
        reported += 1;
    }
    assert!(reported >= 8, "only {reported} of them are bad");
}
