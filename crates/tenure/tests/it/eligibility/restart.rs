//! Servers that restart without their keys, and whether they vote.

use std::time::Duration;

use tenure::{
    AcquireError, ExtendError, LockOptions, NoQuorum, NodeError, NodeErrorKind, RevalidateError,
    blocking::{Client, Lock},
};
use tenure_testkit::{FakeServer, Proxy, Server, ServerKind, eventually, scale, unique_key};

use crate::{
    LIMIT, LONG, fake, ms,
    nodes::{Nodes, all_catch_up, name, until_all_vote},
    results::without_late,
    secs, servers,
};

/// Long enough to be held during a round, even on a busy machine.
const HELD: Duration = secs(60);

/// The full error of a failed acquisition.
fn indeterminate(lock: &Lock) -> NoQuorum {
    match lock.with_options(lock.options().clone().node_limit(LIMIT)).try_acquire() {
        Err(AcquireError::NoQuorum(none)) => none,
        other => panic!("{other:?}"),
    }
}

fn why(none: &NoQuorum) -> Vec<(&str, NodeErrorKind)> {
    without_late(none).into_iter().map(|error| (error.node(), error.kind())).collect()
}

/// What the next client knows about the server that loses its keys.
#[derive(Clone, Copy, Debug)]
enum Next {
    /// It is new to the server.
    IsNew,
    /// It knew the previous run of the server.
    KnewIt,
    /// An operator declared by hand that the server has lost no lock, which is wrong.
    WasDeceived,
}

/// A client holds the lock on three of five servers, and cannot reach the others. One of the three
/// loses the key, and another client requests the lock. Returns whether that client got it while
/// the first one still held it.
fn overlaps(nodes: &Nodes, victim: usize, next: Next) -> bool {
    let key = unique_key("forgets");
    let of_three = |index: usize| (index + 5 - victim) % 5 < 3;
    let url = |index: usize| format!("{}?durable=yes", nodes.0[index].url());
    let of_holder = (0..5).map(|index| match of_three(index) {
        true => url(index),
        false => format!("redis://127.0.0.1:{}", 1 + index),
    });
    let holder = Client::connect(&of_holder.collect::<Vec<_>>().join(",")).unwrap();
    let of_next = (0..5).map(|index| match (index == victim, next) {
        (true, Next::IsNew | Next::KnewIt) => nodes.0[index].url(),
        _ => url(index),
    });
    let other = Client::connect(&of_next.collect::<Vec<_>>().join(",")).unwrap();
    if let Next::KnewIt = next {
        other.lock(format!("{key}-before")).acquire_within(LIMIT).unwrap().release().unwrap();
    }
    let guard =
        holder.lock(&key).with_options(LockOptions::new().ttl(HELD)).acquire_within(LIMIT).unwrap();
    nodes.0[victim].restart_empty();
    if let Next::WasDeceived = next {
        servers::open([&nodes.0[victim]]);
    }
    let had = match other
        .lock(&key)
        .with_options(LockOptions::new().ttl(HELD).node_limit(LIMIT))
        .try_acquire()
    {
        Ok(had) => had,
        Err(AcquireError::NoQuorum(none)) => {
            let restarted = (&*name(&nodes.0[victim]), NodeErrorKind::Restarted);
            assert_eq!(why(&none), [restarted], "{next:?} after {victim}");
            assert!(none.granted <= 2 && none.needed == 3, "{none:?}");
            None
        }
        Err(error) => panic!("{error:?}"),
    };
    assert_eq!(
        guard.ensure_held().map_err(|loss| loss.reason),
        Ok(()),
        "a round took longer than a lease"
    );
    servers::open([&nodes.0[victim]]);
    had.is_some()
}

#[test]
fn a_server_that_forgot_a_holder_has_no_vote_while_it_holds() {
    let nodes = Nodes::start(5);
    for round in 0..scale(5, 500) {
        for next in [Next::IsNew, Next::KnewIt] {
            assert!(!overlaps(&nodes, round % 5, next), "{next:?} in round {round}");
        }
    }
}

/// This shows that the test above can fail.
#[test]
fn without_the_restart_guard_two_hold_the_lock() {
    let nodes = Nodes::start(5);
    for victim in 0..5 {
        assert!(overlaps(&nodes, victim, Next::WasDeceived), "after {victim}");
    }
}

/// A grant that did not count as a vote leaves nothing behind, even on an ineligible server.
#[test]
fn a_grant_of_an_ineligible_server_is_undone() {
    let nodes = Nodes::start(3);
    let key = unique_key("undone");
    nodes.0[2].kill();
    nodes.0[..2].iter().for_each(|node| assert!(node.cmd(&["FLUSHALL"]).is_ok()));
    let undeclared: Vec<_> = nodes.0.iter().map(Server::url).collect();
    let lock = Client::connect(&undeclared.join(","))
        .unwrap()
        .lock(&key)
        .with_options(LockOptions::new().ttl(LONG));
    let none = indeterminate(&lock);
    assert_eq!(none.granted, 0);
    let restarted = none.failed.iter().find(|error| error.kind() == NodeErrorKind::Restarted);
    let cause = std::error::Error::source(restarted.unwrap()).unwrap().to_string();
    assert!(
        cause.contains("it will vote in 60"),
        "no sooner than this very lock could end: {cause}"
    );
    nodes.0[2].start_again();
    nodes.becomes_free(&key);
    // The outcome is known, so no tombstone has to stop a late command.
    let queue = format!("{{{key}}}:tenure.queue");
    assert!(nodes.0.iter().all(|node| !servers::exists(node, &queue)));
}

/// One server has a larger number. One was asked to adopt it and has lost the key. The third adopts
/// it, but may have lost an earlier lock. So no majority has confirmed the number.
#[test]
fn a_confirmation_of_an_ineligible_server_does_not_count() {
    let nodes = Nodes::start(2);
    let key = unique_key("confirms");
    let ahead = u64::try_from(std::time::UNIX_EPOCH.elapsed().unwrap().as_micros()).unwrap();
    let fence = format!("{{{key}}}:tenure.fence");
    let number = (ahead + 1_000_000_000).to_string();
    assert!(nodes.0[0].cmd(&["SET", &fence, &number, "PX", "600000"]).is_ok());
    let loses_it = FakeServer::tcp(move |_| {
        move |command| {
            let now = ahead.to_string();
            let behind = (ahead + 1).to_string();
            let answer = |asked: fake::ScriptRequest| match asked.script {
                "acquire" => asked.reply(&["granted", &behind, &behind, &now]).into(),
                "confirm" => asked.reply(&[&now, "gone"]).into(),
                _ => asked.reply(&["free", "nobody"]).into(),
            };
            fake::greet(&command, "run")
                .or_else(|| fake::ScriptRequest::read(&command).map(answer))
                .unwrap()
        }
    });
    let urls = |third: String| {
        let first = servers::quorum([&nodes.0[0]]);
        Client::connect(&format!("{first},{}?durable=yes,{third}", loses_it.url())).unwrap()
    };
    assert!(nodes.0[1].cmd(&["FLUSHALL"]).is_ok());
    let ineligible =
        urls(nodes.0[1].url()).lock(&key).with_options(LockOptions::new().ttl(secs(20)));
    let none = indeterminate(&ineligible);
    assert!(why(&none).contains(&(&name(&nodes.0[1]), NodeErrorKind::Restarted)), "{none:?}");
    nodes.becomes_free(&key);
    // A server that has lost no lock completes the majority.
    servers::open([&nodes.0[1]]);
    let trusted = urls(nodes.0[1].url()).lock(&key).with_options(LockOptions::new().ttl(secs(20)));
    assert!(trusted.try_acquire().unwrap().is_some());
}

/// The others could grant the lock, so the key on the ineligible server belongs to the holder, too.
#[test]
fn a_grant_of_an_ineligible_server_joins_a_lease_that_others_granted() {
    let nodes = Nodes::start(3);
    let key = unique_key("belongs");
    assert!(nodes.0[2].cmd(&["FLUSHALL"]).is_ok());
    let lock =
        nodes.client().lock(&key).with_options(LockOptions::new().ttl(secs(3)).max_ttl(secs(3)));
    let guard = lock.acquire().unwrap();
    nodes.until_had_by(&guard, 3);
    // It counts in renewals as soon as every lock that it may have lost has expired.
    until_all_vote(&lock);
    std::thread::sleep(secs(2));
    nodes.0[0].kill();
    std::thread::sleep(secs(6));
    assert_eq!(guard.ensure_held().map_err(|loss| loss.reason), Ok(()));
    guard.release().unwrap();
    let left = || nodes.0[1..].iter().any(|node| servers::exists(node, &key));
    eventually(LIMIT, "no key is left", || !left());
}

/// The outcome is known, so the release leaves no tombstone against a late command.
#[test]
fn a_lease_with_an_ineligible_grant_leaves_no_tombstone() {
    let nodes = Nodes::start(3);
    let key = unique_key("ineligible");
    let proxies = nodes.proxies();
    let client = Client::connect(&servers::behind(&proxies)).unwrap();
    let lock = client.lock(&key).with_options(LockOptions::new().ttl(HELD).node_limit(LIMIT));
    assert!(nodes.0[2].cmd(&["FLUSHALL"]).is_ok());
    all_catch_up(&lock);
    // The third server replies before there is a majority.
    proxies[0].delay_replies(ms(300));
    let guard = lock.acquire().unwrap();
    proxies[0].heal();
    all_catch_up(&lock);
    guard.release().unwrap();
    nodes.becomes_free(&key);
    let queue = format!("{{{key}}}:tenure.queue");
    assert!(nodes.0.iter().all(|node| !servers::exists(node, &queue)));
}

/// One of the three servers has the key and is eligible. One got the key again after it had lost
/// it. The third is down. For every operation on the lease, that is no majority.
#[test]
fn an_ineligible_server_cannot_renew_prove_or_resume_a_lease() {
    let nodes = Nodes::start(3);
    let key = unique_key("renews");
    let lock =
        nodes.client().lock(&key).with_options(LockOptions::new().ttl(HELD).node_limit(LIMIT));
    let guard = lock.acquire().unwrap();
    all_catch_up(&lock);
    assert!(nodes.0[1].cmd(&["FLUSHALL"]).is_ok());
    guard.revalidate().unwrap();
    nodes.until_had_by(&guard, 3);
    all_catch_up(&lock);
    // By now it would count, if it were eligible.
    guard.revalidate().unwrap();
    nodes.0[2].kill();
    let is_ineligible = |error: &NodeError| error.kind() == NodeErrorKind::Restarted;
    let proved = guard.revalidate();
    let Err(RevalidateError::Unconfirmed(errors)) = proved else { panic!("{proved:?}") };
    assert!(errors.iter().any(is_ineligible), "{errors}");
    let extended = guard.extend(HELD / 2);
    let Err(ExtendError::Unconfirmed(errors)) = extended else { panic!("{extended:?}") };
    assert!(errors.iter().any(is_ineligible), "{errors}");
    let resumed = lock.resume(guard.detach());
    let Err(AcquireError::NoQuorum(none)) = resumed else { panic!("{resumed:?}") };
    assert!(none.failed.iter().any(is_ineligible), "{none}");
}

/// Each lock decides which servers may vote, by the longest TTL that any client uses for it.
#[test]
fn a_new_server_votes_once_every_lost_lock_has_expired() {
    let new = ServerKind::ALL.map(|kind| Server::builder(kind).tcp().start());
    let nodes = Nodes(new.into());
    let key = unique_key("young");
    let undeclared: Vec<_> = nodes.0.iter().map(Server::url).collect();
    let client = Client::connect(&undeclared.join(",")).unwrap();
    let long = client.lock(&key).with_options(LockOptions::new().max_ttl(secs(3_600)));
    let none = indeterminate(&long);
    // Two of three servers decide, and the third may not have replied yet.
    let new: Vec<_> =
        none.failed.iter().filter(|error| error.kind() == NodeErrorKind::Restarted).collect();
    assert!(none.granted == 0 && new.len() >= 2, "{none:?}");
    let cause = std::error::Error::source(new[0]).unwrap().to_string();
    assert!(cause.contains("it has no marker yet"), "{cause}");
    assert!(cause.contains("`tenure init`"), "{cause}");
    assert!(new[0].votes_in().is_some_and(|left| left > secs(3_600)), "{none:?}");
    let reports = long.nodes().unwrap();
    assert!(reports.iter().all(|report| report.trouble.is_some()), "{reports:?}");
    let short = client.lock(&key).with_options(LockOptions::new().ttl(ms(500)).max_ttl(ms(500)));
    // An endless wait continues here. It would end if a server had never been reached.
    short.acquire().unwrap().release().unwrap();
    // The client may have reached the third server slightly later than the two that decided.
    until_all_vote(&short);
    assert_eq!(indeterminate(&long).granted, 0);
}

/// An ineligible and an unreachable server decide each attempt before the third one has answered.
#[test]
fn an_endless_wait_for_a_new_server_continues_beside_a_distant_one() {
    let [distant, new] = [(); 2].map(|()| Server::builder(ServerKind::Redis70).tcp().start());
    servers::open([&distant]);
    let proxy = Proxy::to(&distant);
    proxy.delay_replies(ms(150));
    let client = Client::connect(&format!("{},{},redis://127.0.0.1:1", proxy.url(), new.url()));
    let options = LockOptions::new().ttl(secs(5)).max_ttl(secs(5)).node_limit(LIMIT);
    client.unwrap().lock("k").with_options(options).acquire().unwrap().release().unwrap();
}
