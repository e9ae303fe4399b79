//! An attempt without a majority, or with a late one, is undone on every server.

use std::{thread, time::Duration};

use rustix::process::Signal;
use tenure::{AcquireError, LockOptions, NodeErrorKind, blocking::Client};
use tenure_testkit::{Gated, Proxy, eventually, scale, unique_key};

use crate::{
    LIMIT, LONG, ms,
    nodes::{Nodes, all_catch_up, warm},
    program::{self, Program},
    secs,
    servers::{self, behind},
};

#[test]
fn a_majority_within_the_validity_holds_the_lock() {
    let mut nodes = Nodes::start(5);
    let key = unique_key("quorum");
    let client = nodes.client();
    // The two others are down.
    nodes.0.truncate(3);
    let lock = client.lock(&key).with_options(LockOptions::new().ttl(secs(60)));
    let guard = lock.acquire_within(LIMIT).unwrap();
    nodes.until_had_by(&guard, 3);
    let left = guard.valid_for().unwrap();
    assert!(left <= ms(60_000 - 602), "{left:?}");
    for node in &nodes.0 {
        let ttl = u64::try_from(servers::pttl(node, &key)).unwrap();
        assert!(left <= ms(ttl) && ttl <= 60_000, "{left:?} of {ttl} ms");
    }
    guard.release().unwrap();
    nodes.becomes_free(&key);
}

/// Pitfall: a failed attempt releases the lock only on the servers that are known to have granted
/// it.
#[test]
fn a_failed_acquisition_is_released_on_every_server() {
    let nodes = Nodes::start(5);
    let key = unique_key("failed");
    let lock =
        nodes.client().lock(&key).with_options(LockOptions::new().ttl(LONG).node_limit(secs(2)));
    lock.acquire().unwrap().release().unwrap();
    nodes.becomes_free(&key);
    // Two servers have granted the lock to another client, and one sets the key without a reply.
    for node in &nodes.0[..2] {
        assert!(node.cmd(&["SET", &key, "another's", "PX", "600000"]).is_ok());
    }
    let frozen = nodes.0[2].freeze_process();
    let failed = lock.try_acquire();
    let Err(AcquireError::NoQuorum(none)) = failed else { panic!("{failed:?}") };
    assert_eq!((none.granted, none.failed.len()), (2, 1), "{none:?}");
    frozen.thaw();
    for node in &nodes.0[2..] {
        eventually(LIMIT, "it is released", || !servers::exists(node, &key));
    }
    nodes.0[..2].iter().for_each(|node| {
        assert_eq!(servers::get(node, &key).text(), Some("another's"));
    });
}

/// All of them grant the lock, but so late that too little validity is left. The client does not
/// hold it, and all keys are deleted long before the TTL ends.
#[test]
fn a_lock_that_is_granted_too_late_is_undone_everywhere() {
    let nodes = Nodes::start(3);
    let key = unique_key("too-late");
    let proxies = nodes.proxies();
    // 600 s, less 1 % and 2 ms: 198 ms are left for the replies.
    let lock = warm(&proxies).lock(&key).with_options(LockOptions::new().ttl(LONG));
    let late =
        lock.with_options(lock.options().clone().min_validity(ms(593_800)).node_limit(secs(5)));
    proxies.iter().for_each(|proxy| proxy.delay_replies(ms(500)));
    let failed = late.try_acquire();
    let Err(AcquireError::NoQuorum(none)) = failed else { panic!("{failed:?}") };
    assert!(none.failed.iter().all(|e| e.kind() == NodeErrorKind::TimedOut), "{none:?}");
    nodes.becomes_free(&key);
}

/// Short, since replies take longer, and programs are stopped for three times as long.
const TTL: Duration = secs(2);

/// Longer than any reply takes here, so that only the validity decides.
const NODE_LIMIT: Duration = secs(60);

/// Each server grants the lock, but every reply arrives after the TTL. The client does not hold it,
/// and each key is deleted instead of expiring.
#[test]
fn a_grant_that_five_servers_report_too_late_is_undone() {
    let nodes = Nodes::start(5);
    let proxies = nodes.proxies();
    let client = Client::connect(&behind(&proxies)).unwrap();
    for _ in 0..scale(2, 50) {
        let key = unique_key("too-late");
        let lock =
            client.lock(&key).with_options(LockOptions::new().ttl(TTL).node_limit(NODE_LIMIT));
        // Its connections are open and idle.
        assert!(lock.inspect().unwrap().held.is_none());
        all_catch_up(&lock);
        nodes.grant_too_late(&proxies, &lock, &key, TTL * 3 / 2);
    }
}

/// Two of the five grants have reached the client when it is stopped, and the others have arrived
/// when it continues. By then they are worthless.
#[test]
fn a_client_stopped_between_grants_gets_an_error_and_no_lease() {
    let nodes = Nodes::start(5);
    for _ in 0..scale(1, 50) {
        let proxies = nodes.proxies();
        let key = unique_key("stopped");
        let settings = [("SERVERS", behind(&proxies)), ("KEY", key.clone())];
        let settings: Vec<_> = settings.iter().map(|(name, text)| (*name, &**text)).collect();
        let mut client = Program::start("acquire on request", &settings);
        assert_eq!(client.receive(), "ready");
        let late = &proxies[2..];
        late.iter().for_each(|proxy| proxy.gate_replies(0, Gated::Held));
        client.send("acquire");
        nodes.prolong(&key);
        eventually(LIMIT, "three grants are on their way", || late.iter().all(Proxy::gate_was_met));
        client.stop();
        late.iter().for_each(Proxy::heal);
        // This test is about the pause itself, which outlasts the lease.
        thread::sleep(3 * TTL);
        client.signal(Signal::CONT);
        assert_eq!(client.receive(), "no quorum");
        nodes.becomes_free(&key);
        client.send("end");
        client.end_well();
    }
}

/// The client: it is stopped during an acquisition, and prints its result.
pub(super) fn acquirer() {
    let client = Client::connect(&program::setting("SERVERS")).unwrap();
    all_catch_up(&client.lock(unique_key("warm")));
    program::print_line("ready");
    program::read_command();
    let lock = client
        .lock(program::setting("KEY"))
        .with_options(LockOptions::new().ttl(TTL).node_limit(NODE_LIMIT));
    let outcome = lock.try_acquire();
    program::print_line(match &outcome {
        Err(AcquireError::NoQuorum(_)) => "no quorum",
        Ok(Some(_)) => "held",
        Ok(None) | Err(_) => "something else",
    });
    program::read_command();
}
