//! Shares of many locks are renewed in batches.

use std::{collections::BTreeSet, time::Duration};

use tenure::{LockGuard, LossReason};
use tenure_testkit::scale;
use tenure_world::{Client, Instead, Received, Server, Setup, Value, World};

use super::{acquiring, loss_of};
use crate::{LONG, in_each, ms, secs};

const TTL: Duration = secs(1);

#[test]
fn read_locks_of_many_keys_need_few_scripts_to_keep_their_leases() {
    let locks = scale(1_000, 20_000);
    let ttls = scale(3, 60);
    let world = World::new();
    let server = world.server();
    let alice = world.client("alice", &server.url());
    let guards = read_each(&world, &alice, (0..locks).map(|nth| format!("file:{nth}")));

    for _ in 0..ttls {
        server.take_received();
        world.advance(TTL);
        let scripts = renewals(&server);
        assert!(scripts.len() <= 60 * locks / 1_000, "{} scripts in a TTL", scripts.len());
        assert!(scripts.iter().all(|script| shares_in(script) <= 64));
    }

    assert!(guards.iter().all(|guard| loss_of(guard).is_none()));
    assert_eq!(server.holders("file:0").len(), 1);
}

#[test]
fn a_script_renews_at_most_eight_shares_of_one_lock() {
    let world = World::new();
    let server = world.server();
    let alice = world.client("alice", &server.url());
    let guards = read_each(&world, &alice, (0..300).map(|nth| format!("file:{}", nth % 15)));
    server.take_received();

    world.advance(2 * TTL);

    let scripts = renewals(&server);
    assert!(scripts.iter().any(|script| shares_in(script) > 8), "no two locks share a script");
    for script in scripts {
        let locks: BTreeSet<_> = script.keys.iter().step_by(4).collect();
        assert!(shares_in(&script) <= 8 * locks.len(), "{script:?}");
    }
    assert!(guards.iter().all(|guard| loss_of(guard).is_none()));
}

#[test]
fn in_a_batch_of_shares_a_loss_concerns_only_its_own() {
    let setups = Setup::ALL.into_iter().filter(|setup| !matches!(setup, Setup::Quorum(_)));
    in_each(setups, |world, at| {
        let alice = world.client("alice", at.url());
        let mut guards = read_each(world, &alice, (0..20).map(|nth| format!("file:{nth}")));
        guards.push(world.finish(alice.lock("alone").ttl(TTL).acquire()).unwrap());
        let taken = guards.remove(10);

        world.finish(alice.lock("file:10").force_release()).unwrap();

        world.throughout(3 * TTL, "she holds the other locks", || {
            guards.iter().all(|guard| loss_of(guard).is_none())
        });
        assert_eq!(loss_of(&taken), Some(LossReason::Gone));
        for guard in guards {
            world.finish(guard.release()).unwrap();
        }
    });
}

#[test]
fn an_error_at_one_lock_costs_no_other_share_of_its_batch() {
    let spoil_the_set: fn(&Server) = |server| {
        server.cmd(&["SET", "{file:0}:tenure.shares", "not a set"]);
    };
    let deny_the_key: fn(&Server) = |server| {
        let refusal =
            || Instead::Reply(Value::Error("NOPERM No permissions to access a key".into()));
        server.intercept(move |it| it.keys.contains(&b"file:0".to_vec()).then(refusal));
    };
    for harm in [spoil_the_set, deny_the_key] {
        let world = World::new();
        let server = world.server();
        let alice = world.client("alice", &server.url());
        let mut guards = read_each(&world, &alice, (0..20).map(|nth| format!("file:{nth}")));
        let harmed = guards.remove(0);

        harm(&server);

        world.throughout(3 * TTL, "she holds the other locks", || {
            guards.iter().all(|guard| loss_of(guard).is_none())
        });
        assert!(renewals(&server).iter().any(|script| shares_in(script) == 20), "no batch");
        assert_eq!(loss_of(&harmed), Some(LossReason::Expired));
    }
}

/// The waiters poll too, but only after the test's time limit.
#[test]
fn a_batch_admits_the_waiters_of_each_lock() {
    let world = World::new();
    let server = world.server();
    let alice = world.client("alice", &server.url());
    let bob = world.client("bob", &server.url());
    let permit = |client: &Client, key: &str| client.semaphore(key, 2).permit();
    let keys = ["a", "b", "c"];
    let _held = keys.map(|key| world.finish(permit(&alice, key).ttl(ms(300)).acquire()).unwrap());
    let others = keys.map(|key| world.finish(permit(&bob, key).ttl(LONG).acquire()).unwrap());
    let waiters = keys.map(|key| acquiring(&bob, permit(&bob, key).ttl(LONG)));
    world.until("all wait", || keys.iter().all(|key| server.waiters(key).len() == 1));

    for (key, other) in keys.iter().zip(&others) {
        // The score of a share that has ended long ago.
        server.cmd(&["ZADD", &format!("{{{key}}}:tenure.shares"), "2e10", other.token().as_str()]);
    }

    world.within(ms(110), "all are admitted", || waiters.iter().all(|it| it.is_finished()));
    assert!(renewals(&server).iter().any(|script| shares_in(script) == keys.len()), "no batch");
}

/// Takes a read lock for each key, all at once.
fn read_each(world: &World, client: &Client, keys: impl Iterator<Item = String>) -> Vec<LockGuard> {
    let calls: Vec<_> =
        keys.map(|key| acquiring(client, client.rw_lock(key).read().ttl(TTL))).collect();
    calls.into_iter().map(|call| world.finish(call).unwrap()).collect()
}

fn renewals(server: &Server) -> Vec<Received> {
    server.take_received().into_iter().filter(|it| it.runs("share_renew")).collect()
}

fn shares_in(script: &Received) -> usize {
    script.arguments.iter().filter(|word| word.contains(&b'@')).count()
}
