//! Waiters for a lock on several servers, whose user has no permission for channels.

use std::thread;

use tenure_testkit::{Server, eventually, unique_key};

use crate::{LIMIT, LONG, nodes::Nodes, servers::connect};

#[test]
fn users_without_channels_poll_and_are_served() {
    let nodes = Nodes::start(3);
    for refusal in ["resetchannels", "-subscribe", "-unsubscribe", "-pubsub", "-publish"] {
        let key = unique_key("refused");
        for node in &nodes.0 {
            let user = ["ACL", "SETUSER", "u", "on", "nopass", "~*", "&*", "+@all", refusal];
            assert!(node.cmd(&user).is_ok(), "{refusal}");
        }
        let urls = nodes.urls().replace("redis://", "redis://u:x@");
        let lock = || connect(&urls).lock(&key).ttl(LONG).node_limit(LIMIT);
        let guard = lock().acquire_within(LIMIT).unwrap();
        thread::scope(|scope| {
            let before = nodes.scripts();
            let wait = || lock().acquire_within(LIMIT * 6).unwrap().release();
            let waiters = [(); 3].map(|()| scope.spawn(wait));
            eventually(LIMIT, "they poll", || nodes.scripts() > before + 3 * 3 * 4);
            guard.release().unwrap();
            waiters.into_iter().for_each(|waiter| waiter.join().unwrap().unwrap());
        });
        nodes.becomes_free(&key);
        let channels = |node: &Server| node.cmd(&["PUBSUB", "CHANNELS", "tenure:free:*"]);
        eventually(LIMIT, "nobody listens", || {
            nodes.0.iter().all(|node| channels(node).array().is_empty())
        });
    }
}
