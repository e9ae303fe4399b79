//! Permit holders and readers.

use serde_json::json;

use super::scene::{Place, Scene, assert_an_hour_is_left, assert_members, in_each_scene};

pub(super) fn assert_shares_are_whole(scene: &Scene) {
    for (key, expected) in [
        ("permits", json!({"holder": "张三 100%", "permits": 2, "limit": 3})),
        ("{readers}:1", json!({"holder": "ann", "permits": 1, "limit": null})),
    ] {
        let status = scene.status(key);
        assert_members(&status, &json!({"share_count": 1, "permits_in_use": expected["permits"]}));
        assert_members(&status["shares"][0], &expected);
        assert_an_hour_is_left(&status["shares"][0]);
    }
}

#[test]
fn stored_shares_keep_their_holders_and_terms() {
    in_each_scene("shares", &Place::with_queues(), assert_shares_are_whole);
}

#[test]
fn stored_permits_keep_their_slots_until_their_holder_releases_them() {
    in_each_scene("shares", &Place::with_queues(), |scene| {
        let acquire = |permits| {
            scene.run("acquire -n --ttl 20s --json --limit 3 --permits", &[permits, "permits"])
        };
        acquire("2").code(75);
        let last = acquire("1").code(0).json();
        assert_eq!(last["slots"], json!([2]));
        assert!(last["fence"].as_u64().unwrap() > scene.fencing_token("permits"), "{last}");

        scene.run("extend --ttl 1h --token", &[scene.token("permits"), "permits"]).code(0);
        scene.release("permits");
        assert_eq!(acquire("2").code(0).json()["slots"], scene.grant("permits")["slots"]);
    });
}

#[test]
fn a_stored_reader_admits_readers_and_keeps_writers_out() {
    const KEY: &str = "{readers}:1";
    in_each_scene("shares", &Place::with_queues(), |scene| {
        scene.run("run -n --shared", &[KEY, "true"]).code(0);
        scene.run("run -n", &[KEY, "true"]).code(75);
        scene.release(KEY);
        assert!(scene.acquire(KEY) > scene.fencing_token(KEY));
    });
}
