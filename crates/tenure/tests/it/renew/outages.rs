//! A lease survives a busy machine, a slow network and short outages, on one server and on five.

use std::{
    convert::identity,
    sync::atomic::{AtomicBool, Ordering},
    thread,
    time::{Duration, Instant},
};

use tenure::{LockOptions, blocking::Client};
use tenure_testkit::{
    Builder, Proxy, Server, ServerKind, eventually, raised_at_the_end, scale, unique_key,
};

use crate::{
    LIMIT, ms,
    nodes::Nodes,
    secs,
    servers::{self, connect, get, private, pttl},
};

/// The outages below take six tenths of this. The rest is enough to renew on a busy machine.
const TTL: Duration = secs(6);

/// All processors are busy and each reply takes 100 ms. Nothing is lost, and the client sends
/// only one renewal per third of the TTL.
#[test]
fn a_lease_outlives_a_busy_machine_and_a_slow_network() {
    outlives_a_busy_machine(&[private().start()], scale(2, 30));
}

/// One lease on all of these servers, held for this many TTLs.
pub(crate) fn outlives_a_busy_machine(nodes: &[Server], ttls: usize) {
    let proxies: Vec<_> = nodes.iter().map(Proxy::to).collect();
    proxies.iter().for_each(|proxy| proxy.delay(ms(50)));
    let key = unique_key("busy");
    let lock =
        connect(&servers::behind(&proxies)).lock(&key).with_options(LockOptions::new().ttl(TTL));
    let guard = lock.acquire_within(LIMIT).unwrap();
    let over = AtomicBool::new(false);
    let spin = || {
        while !over.load(Ordering::SeqCst) {
            std::hint::spin_loop();
        }
    };
    let began = Instant::now();
    let monitors: Vec<_> = nodes.iter().map(Server::monitor).collect();
    thread::scope(|scope| {
        scope.spawn(spin);
        scope.spawn(spin);
        let _over = raised_at_the_end(&over);
        thread::sleep(TTL * u32::try_from(ttls).unwrap());
    });
    assert_eq!(guard.ensure_held().map_err(|loss| loss.reason), Ok(()));
    let sent: Vec<_> = monitors.into_iter().map(|monitor| monitor.stop()).collect();
    let held = began.elapsed();
    // One more for a renewal that got no reply in time and was repeated. With several servers, each
    // request also asks for the clock.
    let scripts = if nodes.len() > 1 { 2 } else { 1 };
    let most = scripts * (held.as_millis() * 11 / 10 * 3 / TTL.as_millis() + 2);
    // Earlier attempts may have timed out, and a slow server gets them and their undos late. Their
    // tokens have the same label.
    let token = guard.token().as_str();
    let is_earlier = |line: &str| line.contains(&token[32..]) && !line.contains(token);
    for mut ran in sent {
        ran.retain(|line| line.contains("\"EVAL") && !is_earlier(line));
        assert!(ran.len() as u128 <= most, "{most} scripts would be enough: {ran:#?}");
        assert!(!ran.is_empty(), "none was counted");
    }
    guard.release().unwrap();
}

#[test]
fn a_lease_outlives_a_pause_a_restart_and_lost_connections() {
    outlives_short_outages(|with| vec![with(private()).start()]);
}

/// Each case has its own servers, so that all run at the same time.
pub(crate) fn outlives_short_outages(start: impl Fn(fn(Builder) -> Builder) -> Vec<Server> + Sync) {
    thread::scope(|scope| {
        let start = &start;
        scope.spawn(|| outlives(&start(identity), "a pause", pause));
        scope.spawn(|| outlives(&start(Builder::durable), "a restart", restart));
        scope.spawn(|| outlives(&start(identity), "broken connections", break_connections));
    });
}

/// The servers refuse writes for 0.6 TTL.
fn pause(nodes: &[Server], _: &[Proxy]) {
    let pause = (TTL.as_millis() * 6 / 10).to_string();
    for node in nodes {
        node.cmd(&["CLIENT", "PAUSE", &pause, "WRITE"]);
    }
}

/// The servers are killed, and restart with the data from their disks.
fn restart(nodes: &[Server], _: &[Proxy]) {
    nodes.iter().for_each(Server::kill);
    thread::sleep(TTL / 3);
    thread::scope(|scope| {
        for node in nodes {
            scope.spawn(|| node.start_again());
        }
    });
}

fn break_connections(nodes: &[Server], proxies: &[Proxy]) {
    for _ in 0..2 {
        for node in nodes {
            node.cmd(&["CLIENT", "KILL", "SKIPME", "yes"]);
        }
        thread::sleep(TTL / 8);
        proxies.iter().for_each(Proxy::cut);
        thread::sleep(TTL / 8);
        proxies.iter().for_each(Proxy::half_open);
        thread::sleep(TTL / 8);
    }
}

/// The lease is not lost, neither then nor after one more TTL, and the key exists.
fn outlives(nodes: &[Server], name: &str, trouble: fn(&[Server], &[Proxy])) {
    let proxies: Vec<_> = nodes.iter().map(Proxy::to).collect();
    let key = unique_key("blip");
    let lock =
        connect(&servers::behind(&proxies)).lock(&key).with_options(LockOptions::new().ttl(TTL));
    let guard = lock.acquire_within(LIMIT).unwrap();
    trouble(nodes, &proxies);
    let until = Instant::now() + TTL;
    while Instant::now() < until {
        assert_eq!(guard.ensure_held().map_err(|loss| loss.reason), Ok(()), "after {name}");
        thread::sleep(ms(20));
    }
    for node in nodes {
        eventually(LIMIT, &format!("its TTL is raised again after {name}"), || {
            u128::try_from(pttl(node, &key)).is_ok_and(|left| left > TTL.as_millis() / 2)
        });
        assert_eq!(get(node, &key).bytes(), Some(guard.token().as_bytes()), "after {name}");
    }
    assert_eq!(guard.ensure_held().map_err(|loss| loss.reason), Ok(()), "after {name}");
    guard.release().unwrap();
}

#[test]
fn a_lease_over_five_servers_outlives_a_busy_machine_and_a_slow_network() {
    outlives_a_busy_machine(&Nodes::start(5).0, scale(2, 30));
}

/// All five servers at the same time: each renewal during that time fails on every server.
#[test]
fn a_lease_over_five_servers_outlives_a_short_outage_of_all() {
    outlives_short_outages(|with| Nodes::start_with(5, with).0);
}

/// Pitfall: one error ends the renewal permanently, and the holder is not notified.
#[test]
fn a_failed_renewal_does_not_end_renewal() {
    let server = Server::start(ServerKind::Redis70);
    let client = Client::connect(&server.url()).unwrap();
    let guard = client.lock("k").with_options(LockOptions::new().ttl(secs(3))).acquire().unwrap();
    let asked = |line: &str| line.contains(guard.token().as_str()) && !line.contains(" lua] ");
    assert!(server.cmd(&["CONFIG", "SET", "min-replicas-to-write", "1"]).is_ok());
    let mut monitor = server.monitor();
    // Two renewals in a row are refused.
    monitor.lines_until(asked);
    monitor.lines_until(asked);
    let stuck = pttl(&server, "k");
    assert!(stuck < 2_500, "{stuck}");
    assert!(server.cmd(&["CONFIG", "SET", "min-replicas-to-write", "0"]).is_ok());
    eventually(LIMIT, "it is renewed", || pttl(&server, "k") > stuck);
    assert_eq!(guard.ensure_held().map_err(|loss| loss.reason), Ok(()));
    guard.release().unwrap();
}
