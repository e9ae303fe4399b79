//! Extensions are refused if they are too short or too long, and never revive a lost lease.

use std::time::Duration;

use tenure::{
    LossReason,
    error::{ConfigError, ExtendError},
};
use tenure_world::{Server, Trouble, World, timeout};

use super::{has, hold, loss_of};
use crate::{LONG, ms, secs};

/// Reproduces: an extension by zero, or by less than the server's unit. PEXPIRE 0 deletes the lock,
/// but the caller gets a success.
#[test]
fn an_extension_by_zero_is_refused_before_anything_is_sent() {
    let world = World::new();
    let server = world.server();
    let alice = world.client("alice", &server.url());
    let guard = hold(&world, &alice.lock("k").ttl(secs(60)));
    let scripts = server.scripts();

    for ttl in [0, 1, 999_999].map(Duration::from_nanos) {
        let refused = world.finish(guard.extend(ttl));
        assert!(
            matches!(refused, Err(ExtendError::Config { error: ConfigError::Ttl(_), .. })),
            "{refused:?}"
        );
    }

    world.advance(ms(10));
    assert_eq!(server.scripts(), scripts);
    assert!(has(&server, &guard));
}

/// Reproduces: one server replies to an extension with an error, and the client gives up the lock
/// on all servers.
#[test]
fn an_extension_that_some_servers_refuse_loses_nothing() {
    let world = World::new();
    let quorum = world.quorum(3);
    let alice = world.client("alice", &quorum.url());
    let guard = hold(&world, &alice.lock("k").ttl(secs(600)).max_ttl(secs(900)));

    quorum[2].set_trouble(Some(Trouble::NoReplicas));
    for _ in 0..3 {
        world.finish(guard.extend(secs(900))).unwrap();
    }

    quorum[1].set_trouble(Some(Trouble::NoReplicas));
    let unsure = world.finish(guard.extend(secs(900)));
    let Err(ExtendError::Unconfirmed(errors)) = unsure else { panic!("{unsure:?}") };
    assert_eq!(errors.iter().count(), 2, "{errors}");

    quorum.iter().for_each(|server| server.set_trouble(None));
    world.throughout(secs(5), "she holds the lock on all servers", || {
        loss_of(&guard).is_none() && quorum.iter().all(|it| has(it, &guard))
    });
    world.finish(guard.extend(secs(900))).unwrap();
    world.finish(guard.release()).unwrap();
    world.within(ms(1), "it is released", || quorum.is_free("k"));
}

/// Reproduces: the keys are deleted, and then extended. The extension takes the lock again as if it
/// had always been held.
#[test]
fn an_extension_over_five_servers_never_acquires_again() {
    for is_stolen in [false, true] {
        let world = World::new();
        let quorum = world.quorum(5);
        let alice = world.client("alice", &quorum.url());
        let guard = hold(&world, &alice.lock("k").ttl(LONG));
        let token = guard.token().clone();
        let lose = |server: &Server| {
            server.cmd(&["DEL", "k"]);
            if is_stolen {
                server.cmd(&["SET", "k", "another's"]);
            }
        };

        quorum[..2].iter().for_each(lose);
        world.finish(guard.extend(LONG)).unwrap();
        world.advance(secs(1));
        assert_eq!(quorum.having("k", token.as_str()), if is_stolen { 3 } else { 5 });

        quorum[..3].iter().for_each(lose);
        let refused = world.finish(guard.extend(LONG));
        let Err(ExtendError::NotHeld(loss)) = refused else { panic!("{refused:?}") };
        assert_eq!(matches!(loss.reason, LossReason::Taken { .. }), is_stolen, "{loss}");
        world
            .throughout(secs(5), "she has no majority", || quorum.having("k", token.as_str()) <= 2);
        drop(guard);
        world.within(ms(1), "the rest is released", || quorum.having("k", token.as_str()) == 0);
    }
}

/// A server that lost the key votes again when the longest TTL is over, and not later.
#[test]
fn an_extension_beyond_the_max_ttl_is_refused() {
    let world = World::new();
    let alice = world.client("alice", &world.quorum(3).url());
    let guard = hold(&world, &alice.lock("k").ttl(secs(20)).max_ttl(secs(40)));
    let before = guard.valid_for();

    let refused = world.finish(guard.extend(secs(41))).unwrap_err();

    assert!(
        matches!(refused, ExtendError::Config { error: ConfigError::Setting { .. }, .. }),
        "{refused:?}"
    );
    let error_text = refused.to_string();
    assert!(error_text.contains("41s") && error_text.contains("max_ttl"), "{error_text}");
    assert_eq!(guard.valid_for(), before);
    world.finish(guard.extend(secs(40))).unwrap();
    assert!(guard.valid_for().unwrap() > secs(39));
}

/// Reproduces: an extension is in progress while the lock is released, and creates the key again.
#[test]
fn an_extension_concurrent_with_a_release_leaves_no_key() {
    // The extension is queued, on its way, carried out, or answered.
    for head_start in [0, 1, 3, 5].map(ms) {
        let world = World::new();
        let server = world.server();
        let alice = world.client("alice", &server.url());
        let guard = hold(&world, &alice.lock("k").ttl(LONG));
        alice.route_to(&server).delay(ms(2));

        world.finish(timeout(head_start, guard.extend(LONG * 2)));
        world.finish(guard.release()).unwrap();

        world.throughout(secs(5), "the lock is free", || !server.exists("k"));
        assert!(server.has_received(|it| it.runs("renew")) || head_start.is_zero());
    }
}
