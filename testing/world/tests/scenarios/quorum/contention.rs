//! Many callers compete for one lock on several servers.

use std::{
    cell::{Cell, RefCell},
    rc::Rc,
};

use tenure::{FencingToken, LockGuard, error::ReleaseError};
use tenure_world::{Client, Quorum, World, sleep};

use super::{KEY, ROUND_TRIP, acquire_and_release, becomes_free, catch_up, warm_client};
use crate::{ms, secs};

/// What the lock protects. It fails if two holders overlap, or a fencing token does not grow.
#[derive(Default)]
struct Resource {
    is_busy: Cell<bool>,
    fencing_tokens: RefCell<Vec<FencingToken>>,
}

impl Resource {
    async fn use_under(&self, guard: &LockGuard) {
        assert!(!self.is_busy.replace(true), "two hold the lock");
        let last = self.fencing_tokens.borrow().last().copied();
        assert!(last < Some(guard.fencing_token()), "{} after {last:?}", guard.fencing_token());
        sleep(ms(1)).await;
        self.fencing_tokens.borrow_mut().push(guard.fencing_token());
        self.is_busy.set(false);
    }

    fn holds(&self) -> usize {
        self.fencing_tokens.borrow().len()
    }
}

/// Clients that are each closest to another server, so that simultaneous attempts split the vote.
fn contenders(world: &World, servers: &Quorum, count: usize) -> Vec<Client> {
    let contender = |index: usize| {
        let client = world.client(&format!("client{index}"), &servers.url());
        let mut routes = servers.routes_of(&client);
        routes.remove(index % servers.len());
        routes.iter().for_each(|route| route.delay_requests(ROUND_TRIP));
        client
    };
    (0..count).map(contender).collect()
}

/// All contenders begin at once, and each takes the lock this many times.
fn contend(world: &World, servers: &Quorum, count: usize, times: usize) {
    let resource = Rc::new(Resource::default());
    for client in contenders(world, servers, count) {
        let lock = client.lock(KEY).ttl(secs(10));
        let resource = Rc::clone(&resource);
        client.start(async move {
            for _ in 0..times {
                let guard = lock.acquire().await.unwrap();
                resource.use_under(&guard).await;
                guard.release().await.unwrap();
            }
        });
    }

    world.until("a server has granted the lock", || !servers.is_free(KEY));
    world.advance(ROUND_TRIP / 2);
    assert_ne!(servers[0].get(KEY), servers[1].get(KEY), "the first vote is split");
    world.within(secs(5), "all have had their turns", || resource.holds() == count * times);
}

#[test]
fn sixteen_contenders_at_three_nodes_all_get_the_lock() {
    let world = World::new();
    contend(&world, &world.quorum(3), 16, 1);
}

#[test]
fn a_split_vote_of_two_nodes_settles() {
    let world = World::new();
    contend(&world, &world.quorum(2), 4, 2);
}

#[test]
fn a_split_vote_of_four_nodes_settles() {
    let world = World::new();
    contend(&world, &world.quorum(4), 4, 2);
}

#[test]
fn a_split_vote_of_six_nodes_settles() {
    let world = World::new();
    contend(&world, &world.quorum(6), 6, 1);
}

/// Both remaining nodes must agree, so many votes are split.
#[test]
fn contenders_with_one_node_down_all_get_the_lock() {
    let world = World::new();
    let servers = world.quorum(3);
    servers[2].kill();
    contend(&world, &servers, 6, 2);
}

/// Cron starts `tenure run -n` on all hosts in the same second, and one of them must run.
#[test]
fn one_of_many_single_tries_gets_a_free_lock() {
    for seed in 0..3 {
        let world = World::seeded(seed);
        let servers = world.quorum(4);
        let try_once = |client: &Client| {
            let lock = client.lock(KEY);
            client.start(async move { lock.try_acquire().await.unwrap() })
        };

        let tries: Vec<_> = contenders(&world, &servers, 8).iter().map(try_once).collect();

        let guards: Vec<_> = tries.into_iter().filter_map(|task| world.finish(task)).collect();
        assert_eq!(guards.len(), 1, "with seed {seed}");
    }
}

/// All nodes accept the proposed fencing token, so they need no second round.
#[test]
fn an_uncontended_acquisition_is_one_request_to_each_node() {
    let world = World::new();
    let servers = world.quorum(3);
    let lock = warm_client(&world, "alice", &servers).lock(KEY).ttl(secs(60));
    servers.iter().for_each(|server| drop(server.take_received()));

    (0..5).for_each(|_| acquire_and_release(&world, &lock));

    catch_up(&world);
    for server in servers.iter() {
        let received = server.take_received();
        assert_eq!(received.len(), 2 * 5);
        assert!(received.iter().all(|it| it.command == "evalsha"));
        assert_eq!(received.iter().filter(|it| it.runs("acquire")).count(), 5);
    }
}

/// At any time two of five nodes have a fault, in turn: one is stopped, and the network of the
/// other delivers nothing. Three must agree, so every vote counts.
#[test]
fn while_a_minority_hangs_in_rotation_holds_never_overlap_and_all_succeed() {
    let world = World::new();
    let servers = world.quorum(5);
    let clients = contenders(&world, &servers, 4);
    let resource = Rc::new(Resource::default());

    for round in 0..5 {
        let frozen = &servers[round];
        let cut_off = &servers[(round + 2) % 5];
        frozen.freeze();
        clients.iter().for_each(|client| client.route_to(cut_off).black_hole());
        let hold_once = |client: &Client| {
            let lock = client.lock(KEY).ttl(secs(10));
            let resource = Rc::clone(&resource);
            client.start(async move {
                let guard = lock.acquire_within(secs(60)).await.unwrap();
                resource.use_under(&guard).await;
                guard.release().await
            })
        };
        let holds: Vec<_> = clients.iter().map(hold_once).collect();
        for hold in holds {
            // The connections to a node with an earlier fault may not be back yet.
            let released = world.finish(hold);
            assert!(matches!(released, Ok(()) | Err(ReleaseError::Unconfirmed(_))), "{released:?}");
        }
        clients.iter().for_each(|client| client.route_to(cut_off).heal());
        frozen.thaw();
    }

    assert_eq!(resource.holds(), 5 * 4);
    becomes_free(&world, &servers);
}
