//! Waiters of a release and of today's command share one queue.

use std::time::{Duration, SystemTime};

use tenure_testkit::{Builder, Deployment, PATIENCE, Server, ServerKind, Setup, Tool, eventually};

use crate::releases::jobs::{Jobs, KEY, end};
use crate::releases::versions::{Versions, frozen, frozen_server};

pub(super) fn hands_over_to_today(versions: &Versions) {
    for kind in ServerKind::ALL {
        let place = frozen_server(kind);
        assert_prompt(&versions.old, &versions.today, &place.servers()[0], &place.url());
    }
}

pub(super) fn is_handed_over_to(versions: &Versions) {
    for kind in ServerKind::ALL {
        let place = frozen_server(kind);
        assert_prompt(&versions.today, &versions.old, &place.servers()[0], &place.url());
    }
}

/// Shows that the message of a hand-over wakes the waiter: it takes the lock without a poll.
pub(super) fn assert_prompt(from: &Tool, to: &Tool, server: &Server, address: &str) {
    let jobs = Jobs::at(address);
    let holder = jobs.hold(from, "holder");
    // The head of a queue also watches the key, and would wake without the message. The waiter
    // behind it has only the message, and a poll after half a minute.
    let head = jobs.queue(to, "head");
    let waiter = jobs.queue(to, "waiter");
    let queue = server.cmd(&["ZRANGE", &format!("{{{KEY}}}:tenure.queue"), "0", "0"]);
    let entry = queue.array()[0].text().expect("an entry");
    let channel = entry.split(' ').nth(1).expect("a channel");
    drop(head);
    let is_gone = || server.cmd(&["PUBSUB", "NUMSUB", channel]).array()[1].int() == 0;
    eventually(PATIENCE, "the server notices that the head was killed", is_gone);

    let monitor = server.monitor();
    end(holder);
    jobs.wait_for_begin("waiter");
    end(waiter);
    let commands = monitor.stop();
    let message = commands.iter().position(|line| line.contains("lua] \"PUBLISH\""));
    let message = message.unwrap_or_else(|| panic!("{from} sent no message"));
    // The waiter's first request with its token confirms, renews or releases; or it is a poll.
    let is_call = |line: &&String| line.contains(" lua] ");
    let mut rest = commands[message..].iter();
    rest.find(|line| !is_call(line) && line.contains("@waiter")).expect("a request of the waiter");
    let calls: Vec<_> = rest.take_while(is_call).collect();
    let writes = ["PEXPIRE", "SET", "DEL"].map(|command| format!("\"{command}\" \"{KEY}\""));
    assert!(
        calls.iter().any(|call| writes.iter().any(|write| call.contains(write))),
        "{to} ignored the message of {from}:\n{}\nIt found the lock by a poll: {calls:#?}",
        commands[message]
    );
}

/// A store has no MONITOR, but a fencing token shows when it was granted: it is the time in
/// microseconds.
pub(super) fn hand_overs_at_a_store(versions: &Versions) {
    for [from, to] in versions.both_ways() {
        let place = Deployment::start(Setup::Store);
        let jobs = Jobs::at(&place.url());
        let holder = jobs.hold(from, "holder");
        // As in `assert_prompt`, the waiter must not be the head, which polls.
        let head = jobs.queue(to, "head");
        let waiter = jobs.queue(to, "waiter");
        drop(head);
        end(holder);
        let released_at = SystemTime::UNIX_EPOCH.elapsed().expect("a time after 1970");
        jobs.wait_for_begin("waiter");
        end(waiter);
        let (_, token) = jobs.holds()[1];
        let granted_at = Duration::from_micros(token);
        assert!(granted_at <= released_at, "{to} let the grant of {from} run out, and got another");
    }
}

pub(super) fn order_at_a_server(versions: &Versions) {
    for kind in ServerKind::ALL {
        let place = frozen_server(kind);
        assert_order(versions, &Jobs::at(&place.url()));
    }
}

pub(super) fn order_at_a_cluster(versions: &Versions) {
    let server = Deployment::builder(Setup::Server).kind(ServerKind::Redis88);
    let place = frozen(server.each_server(Builder::cluster));
    assert_order(versions, &Jobs::at(&place.url()));
}

pub(super) fn order_at_a_store(versions: &Versions) {
    let place = Deployment::start(Setup::Store);
    assert_order(versions, &Jobs::at(&place.url()));
}

/// Queues jobs of both versions. Their journal must be empty; it shows an overlap, and a fencing
/// token that has not grown.
pub(super) fn assert_order(versions: &Versions, jobs: &Jobs) {
    let Versions { old, today, .. } = versions;
    let mut running = vec![("holder".to_owned(), jobs.hold(old, "holder"))];
    // Each version follows each.
    for (position, tool) in [today, old, old, today, today, old].into_iter().enumerate() {
        let label = format!("{tool}-{position}");
        let job = jobs.queue(tool, &label);
        running.push((label, job));
    }
    let mut arrived = Vec::new();
    for (label, job) in running {
        arrived.push(label);
        jobs.wait_for_holds(arrived.len());
        assert_eq!(jobs.labels(), arrived);
        end(job);
    }
}
