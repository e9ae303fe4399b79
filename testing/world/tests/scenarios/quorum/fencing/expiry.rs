//! The keys with the last fencing tokens expire, and later fencing tokens are still larger.

use std::time::Duration;

use tenure::Client;
use tenure_world::World;

use super::next_fencing_token;
use crate::{
    ms,
    quorum::{FENCE, KEY, catch_up},
    secs,
};

const TTL: Duration = secs(3);

/// The default of ten minutes, and an hour for the clocks of several servers.
const RETENTION: Duration = secs(70 * 60);

const DAY: Duration = secs(24 * 60 * 60);

fn in_ms(span: Duration) -> i64 {
    span.as_millis().try_into().unwrap()
}

/// Seventy minutes after the last use of a lock, no node has any data of it.
#[test]
fn many_names_leave_nothing_and_later_numbers_are_larger() {
    const NAMES: [&str; 3] = ["a", "b", "c"];
    for do_clocks_step in [false, true] {
        let world = World::new();
        let servers = world.quorum(5);
        let fencing_tokens = |client: &Client| {
            NAMES.map(|name| next_fencing_token(&world, &client.lock(name).ttl(TTL).max_ttl(TTL)))
        };
        let alice = world.client("alice", &servers.url());
        let before = fencing_tokens(&alice);
        catch_up(&world);
        for server in servers.iter() {
            assert_eq!(server.keys().len(), 1 + NAMES.len(), "the marker and the numbers");
            for name in NAMES {
                let left = server.pttl(format!("{{{name}}}:tenure.fence"));
                let expected = in_ms(RETENTION - ms(10))..=in_ms(RETENTION + TTL);
                assert!(expected.contains(&left), "{left} ms");
            }
        }

        if do_clocks_step {
            // Alice then waits until every lock that the servers may have lost has expired.
            servers.iter().for_each(|server| server.step_clock_ms(in_ms(RETENTION + TTL)));
        } else {
            world.advance(RETENTION + TTL);
        }

        assert!(servers.iter().all(|server| server.keys() == ["tenure:marker"]));
        for client in [&world.client("newcomer", &servers.url()), &alice] {
            let after = fencing_tokens(client);
            assert!(after.iter().min() > before.iter().max(), "{after:?} after {before:?}");
        }
    }
}

/// A client learns the servers' clock only from a reply, and this host's clock may be wrong.
#[test]
fn a_host_clock_days_behind_makes_no_number_smaller() {
    let world = World::new();
    let servers = world.quorum(5);
    let alice = world.client("alice", &servers.url());
    alice.step_clock_ms(-in_ms(3 * DAY));
    let first = next_fencing_token(&world, &alice.lock(KEY).ttl(TTL));
    let second = next_fencing_token(&world, &alice.lock(KEY).ttl(TTL));
    assert!(second > first);
    catch_up(&world);

    servers.iter().for_each(|server| server.step_clock_ms(in_ms(DAY + TTL + secs(1))));
    assert!(servers.is_free(FENCE));

    let bob = world.client("bob", &servers.url());
    bob.step_clock_ms(-in_ms(3 * DAY));
    let third = next_fencing_token(&world, &bob.lock(KEY).ttl(TTL));
    assert!(third > second, "{third} after {second}");
}

/// The lease lasts for several times its retention, and is then extended far beyond it.
#[test]
fn a_fence_key_never_ends_before_its_lock() {
    let world = World::new();
    let server = world.server();
    let alice = world.client("alice", &server.url());
    let lock = alice.lock(KEY).ttl(secs(2)).fence_retention(secs(1));
    let guard = world.finish(lock.acquire()).unwrap();
    let longer_ms = || server.pttl(FENCE) - server.pttl(KEY);

    world.throughout(secs(4), "it lasts a second longer", || longer_ms() == 1_000);

    for days in [10, 20] {
        world.finish(guard.extend(days * DAY)).unwrap();
        assert_eq!(longer_ms(), 1_000);
    }
}
