//! Extensions are refused if they are too short, and never revive a lost lease.

use tenure::{ConfigError, ExtendError, LockOptions, LossReason, blocking::Client};
use tenure_testkit::{Server, ServerKind, unique_key};

use crate::{
    LIMIT, LONG, ms,
    nodes::{Nodes, all_catch_up},
    secs,
    servers::exists,
};

/// Reproduces: an extension by zero, or by less than the server's unit. PEXPIRE 0 deletes the lock,
/// but the caller gets a success.
#[test]
fn an_extension_by_zero_is_refused_before_anything_is_sent() {
    let server = Server::start(ServerKind::Redis70);
    let client = Client::connect(&server.url()).unwrap();
    let guard = client.lock("k").with_options(LockOptions::new().ttl(secs(60))).acquire().unwrap();
    let mut monitor = server.monitor();
    for ttl in [ms(0), std::time::Duration::from_nanos(1), std::time::Duration::from_micros(999)] {
        let refused = guard.extend(ttl);
        assert!(
            matches!(refused, Err(ExtendError::Config { error: ConfigError::Ttl(_), .. })),
            "{refused:?}"
        );
    }
    let sent = monitor.so_far();
    assert!(sent.is_empty(), "{sent:?}");
    assert!(exists(&server, "k"));
    guard.release().unwrap();
}

/// Reproduces: one server replies to an extension with an error, and the client gives up the lock
/// on all servers.
#[test]
fn an_extension_that_some_servers_refuse_loses_nothing() {
    let nodes = Nodes::start(3);
    let key = unique_key("holding");
    let guard = nodes
        .client()
        .lock(&key)
        .with_options(LockOptions::new().ttl(LONG).max_ttl(secs(900)))
        .acquire()
        .unwrap();
    nodes.until_had_by(&guard, 3);
    let refuse = |node: &Server, replicas| {
        assert!(node.cmd(&["CONFIG", "SET", "min-replicas-to-write", replicas]).is_ok());
    };
    refuse(&nodes.0[2], "1");
    for _ in 0..3 {
        guard.extend(secs(900)).unwrap();
    }
    refuse(&nodes.0[1], "1");
    let unsure = guard.extend(secs(900));
    let Err(ExtendError::Unconfirmed(errors)) = unsure else { panic!("{unsure:?}") };
    assert_eq!(errors.iter().count(), 2, "{errors}");
    assert_eq!(guard.ensure_held().map_err(|loss| loss.reason), Ok(()));
    nodes.until_had_by(&guard, 3);
    nodes.0[1..].iter().for_each(|node| refuse(node, "0"));
    guard.extend(secs(900)).unwrap();
    guard.release().unwrap();
    nodes.becomes_free(&key);
}

/// Reproduces: the keys are deleted, and then extended. The extension takes the lock again as if it
/// had always been held.
#[test]
fn an_extension_over_five_servers_never_acquires_again() {
    let nodes = Nodes::start(5);
    let client = nodes.client();
    for stolen in [false, true] {
        let key = unique_key("holding");
        let lock = client.lock(&key).with_options(LockOptions::new().ttl(LONG).max_ttl(secs(900)));
        let guard = lock.acquire().unwrap();
        nodes.until_had_by(&guard, 5);
        let lose = |node: &Server| match stolen {
            true => assert!(node.cmd(&["SET", &key, "another's", "PX", "600000"]).is_ok()),
            false => assert_eq!(node.cmd(&["DEL", &key]).int(), 1),
        };
        nodes.0[..2].iter().for_each(lose);
        guard.extend(secs(900)).unwrap();
        if !stolen {
            nodes.until_had_by(&guard, 5);
        }
        // A third, and the keys that were restored on the others.
        nodes.0[..3].iter().for_each(|node| {
            node.cmd(&["DEL", &key]);
            if stolen {
                lose(node);
            }
        });
        let refused = guard.extend(secs(900));
        let Err(ExtendError::NotHeld(loss)) = refused else { panic!("{refused:?}") };
        assert_eq!(matches!(loss.reason, LossReason::Taken { .. }), stolen, "{loss}");
        all_catch_up(&lock);
        assert!(nodes.having(&key, guard.token().as_bytes()) <= 2, "taken again");
        drop(guard);
        for node in nodes.0.iter().filter(|_| stolen) {
            node.cmd(&["DEL", &key]);
        }
        nodes.becomes_free(&key);
    }
}

/// A server that lost the key votes again when the longest TTL is over, and not later.
#[test]
fn an_extension_beyond_the_max_ttl_is_refused() {
    let nodes = Nodes::start(3);
    let key = unique_key("beyond");
    let lock =
        nodes.client().lock(&key).with_options(LockOptions::new().ttl(secs(20)).max_ttl(secs(40)));
    let guard = lock.acquire_within(LIMIT).unwrap();
    let refused = guard.extend(secs(41));
    let Err(ExtendError::Config { error: ConfigError::Setting { .. }, .. }) = &refused else {
        panic!("{refused:?}")
    };
    let words = refused.unwrap_err().to_string();
    assert!(words.contains("41s") && words.contains("max_ttl"), "{words}");
    assert!(guard.valid_for().unwrap() <= secs(20));
    guard.extend(secs(40)).unwrap();
    assert!(guard.valid_for().unwrap() > secs(30));
    guard.release().unwrap();
}
