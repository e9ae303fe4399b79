//! A lock on several servers, beside clients that implement the same by hand.

use std::{cell::Cell, rc::Rc};

use tenure::error::AcquireError;
use tenure_world::{Quorum, World, sleep};

use super::{KEY, ROUND_TRIP, becomes_free, catch_up, copies, delete_key, set};
use crate::{LONG, ms};

/// The well-known algorithm, as others write it: set the key on each server in turn if it is
/// absent. A majority holds the lock. Without a majority, delete all keys.
struct Redlock(Quorum);

impl Redlock {
    async fn try_acquire(&self) -> bool {
        let mut granted = 0;
        for server in self.0.iter() {
            let reply = server.cmd(&["SET", KEY, "by hand", "NX", "PX", "600000"]);
            granted += usize::from(reply.is_ok());
            sleep(ROUND_TRIP).await;
        }
        if granted > self.0.len() / 2 {
            return true;
        }
        self.release().await;
        false
    }

    /// Returns the number of servers that still had the key.
    async fn release(&self) -> i64 {
        const COMPARE_AND_DELETE: &str = "if redis.call('GET', KEYS[1]) == ARGV[1] then \
                                          return redis.call('DEL', KEYS[1]) end return 0";
        let mut deleted = 0;
        for server in self.0.iter() {
            deleted += server.cmd(&["EVAL", COMPARE_AND_DELETE, "1", KEY, "by hand"]).int();
            sleep(ROUND_TRIP).await;
        }
        deleted
    }
}

#[test]
fn a_hand_written_redlock_and_ours_exclude_each_other() {
    let world = World::new();
    let servers = world.quorum(5);
    let ours = world.client("alice", &servers.url()).lock(KEY).ttl(LONG);
    let theirs = Redlock(servers.clone());

    assert!(world.finish(theirs.try_acquire()));
    assert!(world.finish(ours.try_acquire()).unwrap().is_none());
    let missed = world.finish(ours.acquire_within(ms(200)));
    let Err(AcquireError::TimedOut { holder, .. }) = missed else { panic!("{missed:?}") };
    assert!(holder.is_foreign(), "{holder}");
    assert_eq!(world.finish(theirs.release()), 5);

    let guard = world.finish(ours.acquire()).unwrap();
    assert!(!world.finish(theirs.try_acquire()));
    assert_eq!(copies(&servers, &guard), 5);
    world.finish(guard.release()).unwrap();
    becomes_free(&world, &servers);

    // Either client needs a majority, whatever the state of the other servers.
    servers[..2].iter().for_each(|server| set(server, KEY, "a third's"));
    assert!(world.finish(theirs.try_acquire()));
    assert!(world.finish(ours.try_acquire()).unwrap().is_none());
    servers[..2].iter().for_each(delete_key);
    assert!(world.finish(ours.try_acquire()).unwrap().is_none());
    catch_up(&world);
    assert_eq!(world.finish(theirs.release()), 3);
    let guard = world.finish(ours.acquire()).unwrap();
    assert!(!world.finish(theirs.try_acquire()));
    assert!(guard.ensure_held().is_ok());
    world.finish(guard.release()).unwrap();
}

/// Both compete repeatedly. There are never two holders, and each gets the lock sometimes.
#[test]
fn hand_written_redlocks_and_ours_contend_and_never_overlap() {
    const HOLDS: usize = 5;
    async fn work(is_busy: &Cell<bool>) {
        assert!(!is_busy.replace(true), "two hold the lock");
        sleep(ms(2)).await;
        is_busy.set(false);
    }
    let world = World::new();
    let servers = world.quorum(5);
    let is_busy = Rc::new(Cell::new(false));
    let ours = ["alice", "bob"].map(|name| {
        let lock = world.client(name, &servers.url()).lock(KEY).ttl(LONG);
        let is_busy = Rc::clone(&is_busy);
        world.start(async move {
            for _ in 0..HOLDS {
                let guard = lock.acquire().await.unwrap();
                work(&is_busy).await;
                guard.release().await.unwrap();
            }
        })
    });

    let theirs = Redlock(servers.clone());
    let mut refusals = 0;
    for _ in 0..HOLDS {
        while !world.finish(theirs.try_acquire()) {
            refusals += 1;
        }
        world.finish(work(&is_busy));
        assert!(world.finish(theirs.release()) >= 3, "ours has taken some of its keys");
        world.advance(ms(5));
    }

    ours.into_iter().for_each(|contender| world.finish(contender));
    assert!(refusals > 0, "they never met");
    becomes_free(&world, &servers);
}
