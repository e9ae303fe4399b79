//! Data has connections of its own, on which no call harms another.

use tenure::{data::cmd, error::GuardError};
use tenure_world::{Instead, Task, Trouble, Value, World, timeout};

use super::{
    LOG, MOMENT, NOT_WRITTEN, UNKNOWN, append, assert_unavailable, get, holder, is_data,
    replace_replies, setups,
};
use crate::{LONG, in_each, lease::hold, ms, secs};

#[test]
fn data_connects_at_its_first_use_and_hangs_up_when_it_is_idle() {
    in_each(setups(), |world, deployment| {
        let alice = world.client("alice", deployment.url());
        let guard = hold(world, &alice.lock("k"));
        let data = guard.data();
        let route = deployment.routes_of(&alice, "k").remove(0);
        world.advance(secs(200));
        let for_locks = route.connections();

        world.finish(append(data.clone(), "a")).unwrap();
        let connects = route.connects();
        assert_eq!(world.finish(get(data.clone(), LOG)).unwrap(), "a");
        assert_eq!((route.connections(), route.connects()), (for_locks + 1, connects));

        world.advance(secs(181));
        assert_eq!(route.connections(), for_locks);
        assert_eq!(world.finish(get(data, LOG)).unwrap(), "a");
    });
}

#[test]
fn silent_data_delays_no_renewal_and_no_release() {
    let world = World::new();
    let server = world.server();
    let (_alice, guard) = holder(&world, &server.url(), ms(600));
    replace_replies(&server, usize::MAX, Instead::Nothing);
    let began = world.now();
    let commit = world.start(append(guard.data(), "b"));

    world.throughout(secs(4), "each renewal is on time", || server.pttl("k") > 350);
    world.finish(timeout(ms(1), guard.release())).unwrap().unwrap();

    assert_unavailable(world.finish(commit), UNKNOWN);
    assert_eq!((world.now() - began).as_millis(), 5_000);
}

#[test]
fn a_value_arrives_whole_or_the_call_fails() {
    let world = World::new();
    let server = world.server();
    let (_alice, guard) = holder(&world, &server.url(), secs(5));
    let data = guard.data();
    let value = "a value\r\n".repeat(20_000);
    world.finish(data.commit([cmd("SET", LOG).arg(&value)])).unwrap();
    assert!(world.finish(get(guard.data(), LOG)).unwrap() == value);

    let members = (0..2_000).flat_map(|number| [number; 2]);
    world.finish(data.commit([cmd("ZADD", "{k}:set").args(members)])).unwrap();
    let read: Vec<i32> = world.finish(data.read(cmd("ZRANGE", "{k}:set").args([0, -1]))).unwrap();
    assert!(read.into_iter().eq(0..2_000));

    let scripts = server.scripts();
    let refused = world.finish(data.commit([cmd("SET", LOG).arg(vec![0; 32 << 20])]));
    assert!(matches!(refused, Err(GuardError::Invalid { .. })), "{refused:?}");
    assert_eq!(server.scripts(), scripts);

    server.corrupt_replies(|command, reply| {
        if is_data(command) {
            let half = reply.split_at(reply.len() / 2).0.to_vec();
            return vec![(ms(0), Instead::Bytes(half)), (ms(500), Instead::HangUp)];
        }
        vec![(ms(0), Instead::Bytes(reply))]
    });
    assert_unavailable(world.finish(get(data, LOG)), "the read has failed");
}

#[test]
fn slow_transfers_are_not_silence_and_delay_no_small_read() {
    let world = World::new();
    let server = world.server();
    let (_alice, guard) = holder(&world, &server.url(), secs(30));
    let value = "x".repeat(1_000_000);
    server.cmd(&["SET", "{k}:large", &value]);
    // Each of twelve connections has its share of 1 MB/s.
    server.corrupt_replies(|_, reply| {
        let paced = |part: &[u8]| (ms(12 * part.len() as u64 / 1_000), Instead::Bytes(part.into()));
        reply.chunks(10_000).map(paced).collect()
    });
    let began = world.now();
    let large = [(); 12].map(|()| world.start(get(guard.data(), "{k}:large")));

    while !large.iter().all(Task::is_finished) {
        let small = world.finish(timeout(ms(50), get(guard.data(), LOG)));
        assert_eq!(small.unwrap().unwrap(), "a");
        world.advance(ms(100));
    }

    assert_eq!((world.now() - began).as_secs(), 12);
    assert!(large.into_iter().all(|read| world.finish(read).unwrap() == value));
}

#[test]
fn a_dropped_or_doubled_reply_in_a_batch_gives_no_read_another_value() {
    for (copies, position) in [(0, 0), (0, 1), (0, 2), (2, 0), (2, 1), (2, 2)] {
        let world = World::new();
        let server = world.server();
        let (_alice, guard) = holder(&world, &server.url(), LONG);
        let keys = [0, 1, 2].map(|number| format!("{LOG}{number}"));
        for key in &keys {
            server.cmd(&["SET", key, key]);
        }
        let mut positions = 0..;
        server.corrupt_replies(move |command, reply| {
            let is_hit = is_data(command) && positions.next() == Some(position);
            vec![(ms(0), Instead::Bytes(reply)); if is_hit { copies } else { 1 }]
        });
        drop(server.take_received());

        for _ in 0..2 {
            let reads = keys.clone().map(|key| world.start(get(guard.data(), key)));
            assert_eq!(reads.map(|read| world.finish(read).unwrap()), keys);
        }

        let sent = server.take_received().into_iter().filter(is_data).take(3);
        let connections: Vec<_> = sent.map(|it| it.connection).collect();
        assert_eq!(connections, [connections[0]; 3], "the reads must share a batch");
    }
}

/// A server's own error does not name its request.
#[test]
fn a_commit_whose_reply_is_dropped_does_not_get_the_refusal_of_the_next() {
    let world = World::new();
    let server = world.server();
    let (alice, guard) = holder(&world, &server.url(), secs(5));
    let other = hold(&world, &alice.lock("{k}2"));
    let full = Instead::Reply(Value::Error(Trouble::OutOfMemory.error_text().into()));
    server.intercept(move |command| command.mentions("too much").then(|| full.clone()));
    replace_replies(&server, 1, Instead::Nothing);

    let first = world.start(append(guard.data(), "b"));
    let second = world.start(append(other.data(), "too much"));

    world.finish(first).unwrap();
    assert_unavailable(world.finish(second), UNKNOWN);
    assert_eq!(server.get(LOG).unwrap(), "ab");
}

#[test]
fn a_cancelled_read_answers_no_other_and_closes_no_connection() {
    let world = World::new();
    let server = world.server();
    let (alice, guard) = holder(&world, &server.url(), LONG);
    server.cmd(&["SET", "{k}:other", "other"]);
    let route = alice.route_to(&server);
    route.delay_replies(ms(100));
    let connects = route.connects();

    let hasty = world.start(timeout(MOMENT, get(guard.data(), "{k}:other")));
    let patient = world.start(get(guard.data(), LOG));

    assert!(world.finish(hasty).is_none());
    assert_eq!(world.finish(patient).unwrap(), "a");
    assert_eq!(world.finish(get(guard.data(), LOG)).unwrap(), "a");
    assert_eq!(route.connects(), connects);
}

#[test]
fn a_shutdown_ends_the_calls_for_data_and_their_connections() {
    let world = World::new();
    let server = world.server();
    let (alice, guard) = holder(&world, &server.url(), LONG);
    replace_replies(&server, usize::MAX, Instead::Nothing);
    let read = world.start(get(guard.data(), LOG));
    let commit = world.start(append(guard.data(), "b"));
    world.advance(MOMENT);

    let shutdown = world.start(async move { alice.shutdown().await });

    world.within(MOMENT, "all has ended", || {
        let have_returned = shutdown.is_finished() && read.is_finished() && commit.is_finished();
        have_returned && server.connections() == 0
    });
    assert!(matches!(world.finish(read), Err(GuardError::Refused(_))));
    assert_unavailable(world.finish(commit), UNKNOWN);
}

#[test]
fn close_does_not_wait_for_a_call_that_has_outlived_its_guard() {
    let world = World::new();
    let server = world.server();
    let (alice, guard) = holder(&world, &server.url(), LONG);
    replace_replies(&server, usize::MAX, Instead::Nothing);
    let commit = world.start(append(guard.data(), "b"));
    world.advance(MOMENT);

    drop(guard);
    world.finish(timeout(MOMENT, tenure::Client::clone(&alice).close())).unwrap().unwrap();

    assert_unavailable(world.finish(timeout(MOMENT, commit)).unwrap(), UNKNOWN);
}

#[test]
fn a_call_gives_up_at_the_client_limit_unless_it_may_have_written() {
    let world = World::new();
    let server = world.server();
    let alice = world.client("alice", &server.url());
    let guard = hold(&world, &alice.lock("k").ttl(LONG));
    server.set_trouble(Some(Trouble::TooManyClients));

    let began = world.now();
    assert_unavailable(world.finish(get(guard.data(), LOG)), "client limit");
    assert_eq!((world.now() - began).as_secs(), 1);
    assert_unavailable(world.finish(append(guard.data(), "refused")), NOT_WRITTEN);
    assert_eq!((world.now() - began).as_secs(), 2);

    server.set_trouble(None);
    world.finish(append(guard.data(), "a")).unwrap();
    server.set_trouble(Some(Trouble::TooManyClients));
    replace_replies(&server, 1, Instead::HangUp);
    let commit = world.start(append(guard.data(), "b"));
    world.advance(secs(3));
    server.set_trouble(None);
    world.finish(commit).unwrap();
    assert_eq!(server.get(LOG).unwrap(), "ab");
}

#[test]
fn data_and_locks_share_the_news_that_evalsha_is_denied() {
    let world = World::new();
    let server = world.server();
    let (_alice, guard) = holder(&world, &server.url(), LONG);
    world.finish(guard.extend(LONG)).unwrap();
    server.deny("evalsha");
    drop(server.take_received());

    // Both are refused before either has learned from the other.
    let read = world.start(get(guard.data(), LOG));
    world.finish(guard.extend(LONG)).unwrap();
    world.finish(read).unwrap();
    for _ in 0..10 {
        world.finish(append(guard.data(), "b")).unwrap();
    }
    assert_eq!(server.take_received().into_iter().filter(is_data).count(), 12);

    server.permit("evalsha");
    world.advance(secs(6));
    world.finish(guard.extend(LONG)).unwrap();
    let by_digest = server.calls("evalsha");
    world.finish(get(guard.data(), LOG)).unwrap();
    assert_eq!(server.calls("evalsha"), by_digest + 1);
}
