//! Fencing tokens on several servers that are killed, stopped, full and cut off.

use std::{cell::RefCell, rc::Rc, time::Duration};

use tenure::FencingToken;
use tenure_world::{Client, Quorum, Route, Trouble, World, now, sleep};

use crate::{
    LONG, ms,
    quorum::{KEY, acquire_and_release, becomes_free},
    secs,
};

/// One acquisition.
#[derive(Debug)]
struct Hold {
    asked: Duration,
    acquired: Duration,
    fencing_token: FencingToken,
}

/// A holder that had the lock before another requested it has a smaller fencing token, and no
/// fencing token is granted twice. Returns a pair that breaks this rule.
fn out_of_order(holds: &[Hold]) -> Option<(&Hold, &Hold)> {
    for (index, one) in holds.iter().enumerate() {
        for (other_index, other) in holds.iter().enumerate() {
            let is_repeated = index != other_index && one.fencing_token == other.fencing_token;
            let has_shrunk = one.acquired < other.asked && one.fencing_token > other.fencing_token;
            if is_repeated || has_shrunk {
                return Some((one, other));
            }
        }
    }
    None
}

/// Causes one of six faults at one or two servers, for as long as `meanwhile` takes.
fn disturb(servers: &Quorum, clients: &[Client], round: usize, meanwhile: impl Fn()) {
    let server = &servers[round % 5];
    let routes_to = |server| clients.iter().map(|it| it.route_to(server)).collect::<Vec<_>>();
    let routes = routes_to(server);
    match round {
        0 => {
            server.kill();
            meanwhile();
            server.start_again();
        }
        1 => {
            server.freeze();
            meanwhile();
            server.thaw();
        }
        2 => {
            server.set_trouble(Some(Trouble::OutOfMemory));
            meanwhile();
            server.set_trouble(None);
        }
        3 => {
            routes.iter().for_each(|route| route.drop_next_replies_then_cut(3));
            meanwhile();
        }
        4 => {
            routes.iter().for_each(Route::drop_replies);
            meanwhile();
            routes.iter().for_each(Route::heal);
            routes.iter().for_each(Route::cut);
        }
        _ => {
            // A majority of three remains, one of which loses its connections.
            let frozen = &servers[(round + 1) % 5];
            server.kill();
            frozen.freeze();
            routes_to(&servers[(round + 2) % 5]).iter().for_each(Route::cut);
            meanwhile();
            server.start_again();
            frozen.thaw();
        }
    }
}

/// Four clients compete for the lock, while one fault follows another.
#[test]
fn numbers_are_unique_and_in_order_whatever_happens_to_two_nodes() {
    let world = World::new();
    let servers = world.quorum(5);
    let clients = ["alice", "bob", "carol", "dave"].map(|name| world.client(name, &servers.url()));
    let holds = Rc::new(RefCell::new(Vec::new()));
    let contenders = clients.each_ref().map(|client| {
        let lock = client.lock(KEY).ttl(secs(3));
        let holds = Rc::clone(&holds);
        client.start(async move {
            loop {
                let asked = now();
                let guard = lock.acquire_within(secs(60)).await.unwrap();
                let hold = Hold { asked, acquired: now(), fencing_token: guard.fencing_token() };
                holds.borrow_mut().push(hold);
                // While three are cut off the outcome is unknown. The client repeats the request
                // until they reply.
                drop(guard.release().await);
                // The others get their turn.
                sleep(ms(20)).await;
            }
        })
    });
    let four_more_holds = || {
        let wanted = holds.borrow().len() + 4;
        world.within(secs(10), "the lock is held again", || holds.borrow().len() >= wanted);
    };

    for round in 0..6 {
        disturb(&servers, &clients, round, four_more_holds);
        four_more_holds();
    }

    contenders.into_iter().for_each(|contender| contender.cancel());
    let holds = holds.borrow();
    assert!(out_of_order(&holds).is_none(), "{:?}", out_of_order(&holds));
    becomes_free(&world, &servers);
    one_round_trip_is_enough(&world, &servers);
}

/// What the faults have left costs the next acquisition at most a second round trip, and later ones
/// nothing.
fn one_round_trip_is_enough(world: &World, servers: &Quorum) {
    let lock = world.client("erin", &servers.url()).lock(KEY).ttl(LONG);
    let most_requests_of_a_hold = || {
        acquire_and_release(world, &lock);
        becomes_free(world, servers);
        let requests = servers.iter().map(|server| {
            let received = server.take_received();
            received.iter().filter(|it| it.is_script() && it.mentions("@erin")).count()
        });
        requests.max().unwrap()
    };
    assert!((2..=3).contains(&most_requests_of_a_hold()));
    for _ in 0..3 {
        assert_eq!(most_requests_of_a_hold(), 2);
    }
}

#[test]
fn the_order_checker_finds_a_violation() {
    let hold = |asked, acquired, fencing_token| Hold {
        asked: secs(asked),
        acquired: secs(acquired),
        fencing_token: FencingToken::new(fencing_token).unwrap(),
    };
    let is_wrong = |holds: &[Hold]| out_of_order(holds).is_some();
    assert!(!is_wrong(&[hold(5, 6, 9), hold(0, 1, 3), hold(2, 3, 4)]));
    // Both requests began before either hold, so any order is correct.
    assert!(!is_wrong(&[hold(0, 3, 7), hold(1, 4, 6)]));
    assert!(is_wrong(&[hold(0, 3, 7), hold(1, 4, 7)]), "twice");
    assert!(is_wrong(&[hold(0, 1, 7), hold(2, 3, 6)]), "smaller");
    assert!(is_wrong(&[hold(0, 1, 9), hold(2, 3, 10), hold(4, 5, 8)]), "smaller than the first");
}
