//! The queues on a server. Those of a store are in [`super::store`].

use std::time::Duration;

use serde_json::{Value, json};
use tenure_testkit::{Raw, cli::PATIENCE, eventually};

use super::scene::{Place, Scene, assert_members, in_each_scene};

/// The labels of the waiters for `order:7`, in order.
pub(super) const WAITERS: [&str; 2] = ["first", "第二 2"];

pub(super) fn waiters(status: &Value) -> Vec<&str> {
    let waiters = status["waiters"].as_array().unwrap();
    waiters.iter().map(|waiter| waiter["holder"].as_str().unwrap()).collect()
}

/// Subscribes to the channel of the waiter at a position, which then counts as alive. Returns its
/// lock token, and the subscription.
fn revive(scene: &Scene, key: &str, position: usize) -> (String, Raw) {
    let server = &scene.servers[0];
    let members = server.cmd(&["ZRANGE", &format!("{{{key}}}:tenure.queue"), "0", "-1"]);
    let entry: Vec<_> = members.array()[position].text().unwrap().split(' ').collect();
    let mut subscription = server.raw();
    subscription.cmd(&["SUBSCRIBE", entry[1]]);
    (entry[0].to_owned(), subscription)
}

#[test]
fn stored_waiters_keep_their_order_and_are_handed_the_lock() {
    in_each_scene("locks", &Place::servers(), |scene| {
        let (token, mut subscription) = revive(scene, "order:7", 0);
        let _second = revive(scene, "order:7", 1);
        assert_eq!(waiters(&scene.status("order:7")), WAITERS);
        scene.release("order:7");

        let grant = format!("g {token} {}", scene.fencing_token("order:7") + 1);
        assert_eq!(subscription.receive().array()[2].text(), Some(grant.as_str()));
        let next = subscription.cmd(&["PING"]);
        assert_eq!(next.array()[0].text(), Some("pong"), "a second message: {next:?}");
        assert_eq!(scene.status("order:7")["holder"], WAITERS[0]);
    });
}

/// A waiter that has ended is skipped at once, as the tests of [`super::locks`] show. This one still
/// has its connection, but is frozen or does not understand its grant.
#[test]
fn a_stored_waiter_that_ignores_its_grant_delays_the_next_only_until_that_expires() {
    in_each_scene("locks", &Place::servers(), |scene| {
        let _silent = revive(scene, "order:7", 0);
        let next = scene.command("run --label next order:7", &[]).sh("echo ran").start();
        let is_queued = || waiters(&scene.status("order:7")).contains(&"next");
        eventually(PATIENCE, "today's waiter is in the queue", is_queued);
        scene.release("order:7");

        let status = scene.status("order:7");
        assert_eq!(status["holder"], WAITERS[0]);
        let grant_ms = status["ttl_ms"].as_u64().unwrap();
        assert_eq!(grant_ms, 1_000, "as in its entry");
        scene.clock.advance(Duration::from_millis(grant_ms + 1));
        next.wait().code(0).stdout("ran\n");
    });
}

#[test]
fn a_stored_waiter_for_permits_keeps_its_terms() {
    in_each_scene("shares", &Place::servers(), |scene| {
        let _alive = revive(scene, "permits", 0);
        let waiter = json!({"holder": "bob", "permits": 3, "limit": 3});
        assert_members(&scene.status("permits")["waiters"][0], &waiter);
    });
}

#[test]
fn a_stored_overload_and_the_turn_of_other_libraries_are_no_waiters() {
    in_each_scene("crowds", &Place::servers(), |scene| {
        for (key, expected) in [
            ("overloaded", json!({"overloaded": true, "waiting": 1})),
            ("foreign", json!({"foreign": true, "waiting": 1})),
        ] {
            let _alive = revive(scene, key, 0);
            let status = scene.status(key);
            assert_members(&status, &expected);
            assert_eq!(waiters(&status), ["bob"]);
        }
    });
}
