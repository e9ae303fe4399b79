//! Nobody releases or extends another client's lock.

use tenure::{
    Holder, LossReason, Renewal,
    error::{ExtendError, Loss, ReleaseError},
};
use tenure_world::World;

use super::{close, has, hold};
use crate::{LONG, ms, secs};

/// The holder that a refused release names.
#[track_caller]
fn taken_by(released: Result<(), ReleaseError>) -> Holder {
    match released {
        Err(ReleaseError::NotHeld(Loss { reason: LossReason::Taken { holder }, .. })) => holder,
        other => panic!("{other:?}"),
    }
}

/// Whatever the holder does after its lease has ended: the next holder's key stays.
#[test]
fn a_former_holder_never_touches_the_next_holders_key() {
    for steals in [false, true] {
        for only_drops in [false, true] {
            let world = World::new();
            let server = world.server();
            let alice = world.client("alice", &server.url());
            let bob = world.client("bob", &server.url());
            let late = hold(&world, &alice.lock("k").ttl(ms(30)).renewal(Renewal::Manual));
            let lock = bob.lock("k").ttl(secs(10));
            let next =
                if steals { world.finish(lock.steal()).unwrap() } else { hold(&world, &lock) };
            assert!(next.fencing_token() > late.fencing_token());

            if only_drops {
                drop(late);
            } else {
                let refused = world.finish(late.extend(LONG));
                let Err(ExtendError::NotHeld(loss)) = refused else { panic!("{refused:?}") };
                assert_eq!(matches!(loss.reason, LossReason::Taken { .. }), steals, "{loss}");
                assert_eq!(loss.reason == LossReason::Expired, !steals, "{loss}");
                assert_eq!(taken_by(world.finish(late.release())).to_string(), "bob");
            }

            world.throughout(secs(1), "his key is untouched", || {
                has(&server, &next) && server.pttl("k") <= 10_000
            });
            world.finish(next.release()).unwrap();
        }
    }
}

/// A foreign value of any type at the key stays unchanged.
#[test]
fn an_overwritten_key_belongs_to_the_foreign_holder() {
    for (kind, command) in [("string", "SET"), ("list", "RPUSH")] {
        let world = World::new();
        let server = world.server();
        let alice = world.client("alice", &server.url());
        let guard = hold(&world, &alice.lock("k").ttl(secs(2)));

        server.cmd(&["DEL", "k"]);
        server.cmd(&[command, "k", "a stranger's"]);

        let reason = world.finish(guard.lost());
        assert!(matches!(reason, LossReason::Taken { .. }), "{reason}");
        assert!(taken_by(world.finish(guard.release())).is_foreign());
        assert_eq!(server.cmd(&["TYPE", "k"]).text(), Some(kind));
        assert_eq!(server.pttl("k"), -1, "it was given a TTL");
    }
}

/// Pitfall: a `defer` releases a lock that was never acquired, and deletes another client's key.
#[test]
fn a_caller_that_never_had_the_lock_releases_nothing() {
    let world = World::new();
    let server = world.server();
    let alice = world.client("alice", &server.url());
    let guard = hold(&world, &alice.lock("k"));

    assert!(world.finish(alice.lock("k").try_acquire()).unwrap().is_none());
    world.finish(alice.lock("k").acquire_within(ms(30))).unwrap_err();

    world.throughout(secs(5), "the key is the holder's", || has(&server, &guard));
    world.finish(guard.release()).unwrap();
}

/// Reproduces: a value is compared as text in one place and as bytes in another, so a client's own
/// lock is "no longer owned". The values of other clients need not be valid text.
#[test]
fn values_are_compared_as_bytes() {
    const RAW: &[u8] = b"\xff\xfe\0\x80";
    let world = World::new();
    let server = world.server();
    let alice = world.client("alice", &server.url());
    let lock = alice.lock("k").label("\u{9501} \u{1f512}");
    let guard = hold(&world, &lock);
    let token = guard.token().as_bytes();
    assert_eq!(server.cmd(&["GET", "k"]).bytes(), Some(token));
    world.finish(guard.extend(secs(20))).unwrap();

    // The same bytes with a suffix or in another case belong to another client.
    for other in [[token, b"\0"].concat(), token.to_ascii_uppercase(), RAW.to_vec()] {
        server.cmd(&[b"SET".as_slice(), b"k", &other]);
        assert!(world.finish(lock.resume(guard.token().clone())).unwrap().is_none());
        assert_eq!(server.cmd(&["GET", "k"]).bytes(), Some(other.as_slice()));
    }

    let refused = world.finish(guard.extend(secs(20)));
    let Err(ExtendError::NotHeld(loss)) = refused else { panic!("{refused:?}") };
    assert_eq!(loss.reason, LossReason::Taken { holder: Holder::Foreign(RAW.into()) });
    drop(guard);
    close(&world, &alice).unwrap();
    assert_eq!(server.cmd(&["GET", "k"]).bytes(), Some(RAW));
}
