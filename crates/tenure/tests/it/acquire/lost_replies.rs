//! The server granted the lock, but its reply was lost.

use tenure::{AcquireError, LockOptions, NodeErrorKind, Wait, blocking::Client};
use tenure_testkit::{Proxy, Server, eventually, unique_key};

use crate::{
    LIMIT, LONG, ms,
    nodes::{Nodes, warm},
    results::node_error,
    secs,
    servers::{self, any, connect, eventually_free, exists, get},
};

/// Two handles had the same token, so the clean-up of the one that failed deleted the key of the
/// other.
///
/// Reproduces: A holds K. B requests K, the reply is lost, and B undoes its attempt.
#[test]
fn the_clean_up_of_a_failed_attempt_spares_the_holder() {
    the_clean_up_spares_the_holder(&[any()]);
}

/// A client that gets no replies takes nothing from the holder on any of these servers.
fn the_clean_up_spares_the_holder(nodes: &[&Server]) {
    let key = unique_key("lost-replies");
    let holder = Client::connect(&servers::quorum(nodes.iter().copied())).unwrap();
    let guard =
        holder.lock(&key).with_options(LockOptions::new().ttl(LONG)).acquire_within(LIMIT).unwrap();
    let value = guard.token().as_bytes();
    let have_it = || nodes.iter().all(|node| get(node, &key).bytes() == Some(value));
    eventually(LIMIT, "all have it", have_it);
    for resumes in [false, true] {
        let proxies: Vec<_> = nodes.iter().map(|node| Proxy::to(node)).collect();
        let client = warm(&proxies);
        let lock = client.lock(&key).with_options(LockOptions::new().ttl(secs(1)));
        proxies.iter().for_each(|proxy| proxy.drop_next_replies_then_cut(1));
        let failed = if resumes {
            // It resumes with the holder's own token, and must not undo that.
            lock.resume(guard.token().clone())
        } else {
            lock.try_acquire()
        };
        assert!(matches!(failed, Err(AcquireError::NoQuorum(_))), "{failed:?}");
        // By then the client has sent everything that it sends by itself.
        client.close().unwrap();
        assert!(have_it());
    }
    guard.release().unwrap();
}

/// The lock was granted and the reply lost. Either the caller holds the lock or nobody does, and a
/// late command takes nothing.
#[test]
fn a_grant_whose_reply_is_lost_is_owned_or_removed() {
    let lose_and_go_on = |proxy: &Proxy| proxy.drop_next_replies(1);
    let lose_and_cut = |proxy: &Proxy| proxy.drop_next_replies_then_cut(1);
    for lose in [&lose_and_go_on as &dyn Fn(&Proxy), &lose_and_cut] {
        let proxy = Proxy::to(any());
        let client = connect(&proxy.url());
        let key = unique_key("reply-lost");
        let lock = client.lock(&key).with_options(LockOptions::new().ttl(LONG));
        let greeted = || eventually(LIMIT, "a connection", || lock.inspect().is_ok());
        greeted();
        lose(&proxy);
        let error = lock
            .with_options(lock.options().clone().node_limit(ms(200)))
            .try_acquire()
            .expect_err("its reply is lost");
        let kind = node_error(&error).kind();
        assert!(matches!(kind, NodeErrorKind::TimedOut | NodeErrorKind::Disconnected), "{kind:?}");
        eventually_free(any(), &key);

        greeted();
        lose(&proxy);
        let lock = lock.with_options(lock.options().clone().wait(Wait::Within(LIMIT)));
        let guard = lock.acquire().expect("the late key of the first attempt is removed");
        assert_eq!(get(any(), &key).bytes(), Some(guard.token().as_bytes()));
        guard.release().unwrap();
        assert!(!exists(any(), &key));
    }
}

/// Reproduces: the clean-up of a failed attempt deletes the keys of the winner.
#[test]
fn the_clean_up_of_an_attempt_at_five_servers_spares_the_holder() {
    the_clean_up_spares_the_holder(&Nodes::start(5).0.iter().collect::<Vec<_>>());
}

/// Reproduces: the servers have set the key, but their replies are lost. Nobody owns the lock until
/// the TTL ends, and the next attempt is blocked by its own keys.
#[test]
fn an_acquisition_whose_replies_are_lost_is_undone_on_every_server() {
    let nodes = Nodes::start(5);
    let key = unique_key("voting");
    let proxies = nodes.proxies();
    let lock =
        warm(&proxies).lock(&key).with_options(LockOptions::new().ttl(LONG).node_limit(ms(200)));
    proxies.iter().for_each(|proxy| proxy.drop_next_replies(1));
    let failed = lock.try_acquire();
    let Err(AcquireError::NoQuorum(none)) = failed else { panic!("{failed:?}") };
    assert_eq!((none.granted, none.failed.len()), (0, 5), "{none:?}");
    assert!(none.failed.iter().all(|error| error.kind() == NodeErrorKind::TimedOut), "{none:?}");
    nodes.becomes_free(&key);
    let guard = lock.acquire_within(LIMIT).unwrap();
    nodes.until_had_by(&guard, 5);
    guard.release().unwrap();
}
