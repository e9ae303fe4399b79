//! Primaries that have replicas, but whose `WAIT` or `INFO` does not work.

use tenure::error::{AcquireError, NodeErrorKind};
use tenure_world::{Instead, Server, Value, World};

use super::{LOG, MOMENT, NO_WAIT, Pair, append, counting, timed, warnings, with_each_pair};
use crate::{
    lease::{hold, loss_of},
    ms, secs,
};

#[test]
fn a_user_who_may_not_wait_is_told_so_before_its_first_grant() {
    with_each_pair(|world, pair| {
        pair.primary.deny("wait");
        let alice = world.client("alice", &pair.url);

        // The second call is refused too, and even an unlimited wait ends.
        for _ in 0..2 {
            let (result, took) = timed(world, alice.lock("k").acquire());
            let AcquireError::NoQuorum(none) = result.unwrap_err() else { panic!("not unknown") };
            let error = none.failed.first().unwrap();
            assert_eq!(error.kind(), NodeErrorKind::NoPermission);
            let text = error.hint().unwrap().to_string();
            assert!(text.contains("+wait") && text.contains("?replicas=0"), "{text}");
            assert!(took < MOMENT, "{took:?}");
            world.within(MOMENT, "the grant is undone", || !pair.primary.exists("k"));
        }

        pair.primary.permit("wait");
        drop(hold(world, &alice.lock("k")));
    });
}

#[test]
fn a_user_who_may_not_wait_works_with_replicas_0() {
    let world = World::new();
    let pair = Pair::at_one_address(&world);
    pair.primary.deny("wait");
    let alice = world.client("alice", &(pair.url + "?replicas=0"));

    append(&world, &hold(&world, &alice.lock("k")), "a").unwrap();

    assert_eq!(warnings(&world, NO_WAIT), [""; 0]);
}

#[test]
fn a_user_who_may_not_wait_keeps_working_when_the_first_replica_joins() {
    let world = World::new();
    let primary = world.server();
    primary.deny("wait");
    let alice = world.client("alice", &primary.url());
    let guard = hold(&world, &alice.lock("k"));

    _ = primary.add_replica();

    world.throughout(secs(150), "she holds the lock", || loss_of(&guard).is_none());
    append(&world, &guard, "a").unwrap();
    drop(hold(&world, &alice.lock("other")));
    let [advice] = &warnings(&world, NO_WAIT)[..] else { panic!("not one warning") };
    assert!(advice.contains("+wait") && advice.contains("?replicas=0"), "{advice}");
}

#[test]
fn a_wait_that_does_not_work_is_left_out_for_a_minute() {
    let breakages: [fn(&Server); 3] = [
        |it| it.deny("wait"),
        |it| it.remove_command("wait"),
        |it| it.intercept(|it| (it.command == "wait").then_some(Instead::Reply(Value::Int(0)))),
    ];
    for break_wait in breakages {
        with_each_pair(|world, pair| {
            let alice = counting(world, "alice", &pair.url);
            break_wait(&pair.primary);
            pair.primary.take_received();

            for _ in 0..90 {
                let (guard, took) = timed(world, alice.lock("k").try_acquire());
                assert!(took < MOMENT, "{took:?}");
                append(world, &guard.unwrap().unwrap(), "a").unwrap();
                world.advance(secs(1));
            }

            let received = pair.primary.take_received();
            // Each minute takes two, since one failure shows nothing.
            assert_eq!(received.iter().filter(|it| it.command == "wait").count(), 4);
            assert_eq!(warnings(world, NO_WAIT).len(), 1);
        });
    }
}

#[test]
fn a_new_client_works_at_a_server_that_does_not_know_wait() {
    let world = World::new();
    let pair = Pair::at_one_address(&world);
    pair.primary.remove_command("wait");
    let alice = world.client("alice", &pair.url);

    let (guard, took) = timed(&world, alice.lock("k").try_acquire());

    assert!(guard.unwrap().is_some());
    assert!(took < MOMENT, "{took:?}");
    assert_eq!(warnings(&world, NO_WAIT).len(), 1);
}

#[test]
fn replicas_count_again_once_wait_is_permitted() {
    let world = World::new();
    let pair = Pair::at_one_address(&world);
    let alice = counting(&world, "alice", &pair.url);
    pair.primary.deny("wait");
    let guard = hold(&world, &alice.lock("k"));

    pair.primary.permit("wait");
    world.advance(secs(70));

    pair.replica.set_lag(ms(50));
    append(&world, &guard, "a").unwrap();
    assert_eq!(pair.replica.get(LOG).unwrap(), "a");
}

#[test]
fn a_user_who_loses_info_goes_on_waiting_for_the_replica() {
    let world = World::new();
    let pair = Pair::at_one_address(&world);
    let alice = counting(&world, "alice", &pair.url);
    pair.primary.deny("info");

    let (guard, took) = timed(&world, alice.lock("k").try_acquire());

    assert!(took < MOMENT, "{took:?}");
    pair.replica.set_lag(ms(50));
    append(&world, &guard.unwrap().unwrap(), "a").unwrap();
    assert_eq!(pair.replica.get(LOG).unwrap(), "a");
}

/// As when a proxy's primary dies, and its replica takes over without the write.
#[test]
fn one_wait_that_fails_confirms_nothing() {
    let world = World::new();
    let pair = Pair::at_one_address(&world);
    let alice = counting(&world, "alice", &pair.url);
    let guard = hold(&world, &alice.lock("k"));
    let mut failure = Some(Instead::Reply(Value::Error("ERR connection closed".to_owned())));
    pair.primary.intercept(move |it| failure.take_if(|_| it.command == "wait"));
    pair.replica.set_lag(ms(50));

    append(&world, &guard, "a").unwrap();

    assert_eq!(pair.replica.get(LOG).unwrap(), "a");
    assert_eq!(warnings(&world, NO_WAIT), [""; 0]);
}
