//! The grant message without a fencing token, which an outdated entry gets.

use tenure_world::World;

use super::line::{AT_ONCE, Line, QUEUE, channels, hold};

/// Does what a release does for such an entry. The waiter's own poll would come too late.
#[test]
fn a_grant_without_a_number_is_confirmed() {
    let world = World::new();
    let server = world.server();
    let [alice, bob] = ["alice", "bob"].map(|it| world.client(it, &server.url()));
    drop(hold(&world, &alice).detach());
    // The first waiter watches the key, and so would notice the grant without a message.
    server.cmd(&["ZADD", QUEUE, "1", "first tenure:first 1000"]);
    let mut line = Line::at(&world, &server);
    line.join(&bob);
    let token = server.waiters("k").remove(1);
    let channel = channels(&server).remove(1);
    server.take_received();

    server.cmd(&["ZREMRANGEBYRANK", QUEUE, "1", "1"]);
    server.cmd(&["SET", "k", &token, "PX", "1000"]);
    server.cmd(&["PUBLISH", &channel, &format!("g {token}")]);

    line.next_within(AT_ONCE);
    assert!(server.has_received(|it| it.runs("acquire")));
}
