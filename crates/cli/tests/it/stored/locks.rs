//! Held locks, their labels and fencing tokens, tombstones, and leaders.

use serde_json::json;
use tenure_testkit::cli;

use super::scene::{Place, Scene, assert_an_hour_is_left, assert_members, in_each_scene};

/// The key and the label of each held lock.
pub(super) const HELD: [(&str, &str); 3] =
    [("order:7", "ann"), ("{order}:8", "张三 100%"), ("größe", "a%41")];

/// Expects all held locks in the list, and the fencing token of the released one.
pub(super) fn assert_locks_are_whole(scene: &Scene) {
    let listed = cli::objects(&scene.address, "");
    for (key, label) in HELD {
        let lock = listed.iter().find(|lock| lock["key"] == key).expect(key);
        assert_members(lock, &json!({"holder": label, "last_fence": scene.fencing_token(key)}));
        assert_an_hour_is_left(lock);
    }
    let released = json!({"held": false, "last_fence": scene.fencing_token("released")});
    assert_members(&scene.status("released"), &released);
}

#[test]
fn stored_locks_keep_their_holders_and_fencing_tokens() {
    in_each_scene("locks", &Place::all(), |scene| {
        assert_locks_are_whole(scene);
        for (key, label) in HELD {
            let held = json!({"holder": label, "last_fence": scene.fencing_token(key)});
            assert_members(&scene.status(key), &held);
        }
    });
}

#[test]
fn a_stored_lock_excludes_others_until_its_holder_releases_it() {
    in_each_scene("locks", &Place::all(), |scene| {
        for (key, _) in HELD {
            scene.run("run -n", &[key, "true"]).code(75);
            scene.run("extend --ttl 1h --token", &[scene.token(key), key]).code(0);
            scene.release(key);
            assert!(scene.acquire(key) > scene.fencing_token(key), "{key}");
        }
        assert!(scene.acquire("released") > scene.fencing_token("released"));
    });
}

/// The tombstones of wire format 1 do not say whether their token held the lock.
#[test]
fn a_stored_tombstone_still_tells_a_second_release_from_a_loss() {
    in_each_scene("format-2", &Place::all(), |scene| scene.release("released"));
}

/// The same label must be stored as the same bytes, or clients would disagree about its text.
#[test]
fn labels_are_still_encoded_as_in_the_stored_lock_tokens() {
    in_each_scene("locks", &Place::servers()[..1], |scene| {
        for (key, label) in HELD {
            let new = scene.run("acquire --ttl 20s --label", &[label, &cli::key()]).code(0).words();
            let [new, stored] =
                [&new, scene.token(key)].map(|token| token.split_once('@').unwrap().1);
            assert_eq!(new, stored);
        }
    });
}

#[test]
fn a_stored_leader_keeps_its_value_and_its_term() {
    in_each_scene("leaders", &Place::all(), |scene| {
        let status = scene.status("leader");
        assert_members(&status, &json!({"leader": true, "holder": "节点 1"}));
        let term = json!({"value": "节点 1", "fence": scene.clock.now_us()});
        assert_members(&scene.run("leader --json leader", &[]).code(0).json(), &term);
        assert!(scene.status("order:7").get("leader").is_none());
    });
}
