//! Permissions that a holder lacks or loses.

use std::time::Duration;

use tenure::{
    LossReason,
    error::{NodeErrorKind, ReleaseError},
};
use tenure_world::World;

use crate::secs;

const TTL: Duration = secs(3);

#[test]
fn a_lease_is_renewed_without_the_permissions_that_only_help() {
    for command in ["evalsha", "info", "client|tracking", "client|caching", "subscribe"] {
        let world = World::new();
        let server = world.server();
        server.deny(command);
        let alice = world.client("alice", &server.url());

        let guard = world.finish(alice.lock("k").ttl(TTL).acquire()).unwrap();

        world.throughout(TTL * 2, "she holds the lock", || guard.ensure_held().is_ok());
        world.finish(guard.release()).unwrap();
    }
}

#[test]
fn a_permission_revoked_while_held_is_reported_with_the_loss() {
    for commands in [&["pexpire"][..], &["getrange"], &["eval", "evalsha"]] {
        let world = World::new();
        let server = world.server();
        let alice = world.client("alice", &server.url());
        let guard = world.finish(alice.lock("k").ttl(TTL).acquire()).unwrap();
        assert!(guard.renewal_failure().is_none());

        commands.iter().for_each(|command| server.deny(command));

        assert_eq!(world.finish(guard.lost()), LossReason::Expired);
        let failure = guard.renewal_failure().unwrap();
        assert!(failure.is_refusal(), "{failure}");
        assert_eq!(failure.errors.first().kind(), NodeErrorKind::NoPermission, "{failure}");
        assert!(failure.failing_for >= TTL / 2, "{failure}");
        let error_text = failure.to_string();
        assert!(error_text.contains("script") || error_text.contains(commands[0]), "{error_text}");
    }
}

#[test]
fn a_holder_needs_only_one_way_to_send_scripts() {
    for command in ["eval", "evalsha"] {
        let world = World::new();
        let server = world.server();
        let alice = world.client("alice", &server.url());
        // The server learns the script that releases, and then the one that renews.
        world.finish(alice.lock("k").run(async |_| ())).unwrap();
        let guard = world.finish(alice.lock("k").ttl(TTL).acquire()).unwrap();
        world.advance(TTL);

        server.deny(command);

        world.throughout(TTL * 2, "she holds the lock", || guard.ensure_held().is_ok());
        world.finish(guard.release()).unwrap();
    }
}

#[test]
fn a_refused_release_is_unconfirmed_and_the_key_ends_with_its_ttl() {
    let world = World::new();
    let server = world.server();
    let alice = world.client("alice", &server.url());
    let guard = world.finish(alice.lock("k").ttl(TTL).acquire()).unwrap();

    server.deny("del");
    let released = world.finish(guard.release());

    let Err(ReleaseError::Unconfirmed(errors)) = released else { panic!("{released:?}") };
    assert_eq!(errors.first().kind(), NodeErrorKind::NoPermission);
    world.until("the key is gone", || !server.exists("k"));
    assert_eq!(world.now().as_secs(), TTL.as_secs());
}
