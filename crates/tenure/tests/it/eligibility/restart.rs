//! Servers that restart without their keys, and whether they vote.

use std::error::Error as _;

use tenure::{
    LockOptions,
    blocking::Client,
    error::{AcquireError, NoQuorum, NodeErrorKind},
};
use tenure_testkit::{Deployment, Server, ServerKind, scale, unique_key};

use super::unreachable;
use crate::{
    LIMIT, LONG,
    nodes::{name, quorum},
    results::without_late,
    servers,
};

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
fn overlaps(nodes: &Deployment, victim: usize, next: Next) -> bool {
    let key = unique_key("forgets");
    let of_three = |index: usize| (index + 5 - victim) % 5 < 3;
    let url = |index: usize| format!("{}?durable=yes", nodes.servers()[index].url());
    let of_holder = (0..5).map(|index| match of_three(index) {
        true => url(index),
        false => unreachable((index + 5 - victim) % 5 - 3),
    });
    let holder = Client::connect(&of_holder.collect::<Vec<_>>().join(",")).unwrap();
    let of_next = (0..5).map(|index| match (index == victim, next) {
        (true, Next::IsNew | Next::KnewIt) => nodes.servers()[index].url(),
        _ => url(index),
    });
    let other = Client::connect(&of_next.collect::<Vec<_>>().join(",")).unwrap();
    if let Next::KnewIt = next {
        other
            .lock(format!("{key}-before"))
            .ttl(LONG)
            .acquire_within(LIMIT)
            .unwrap()
            .release()
            .unwrap();
    }
    let guard =
        holder.lock(&key).with_options(LockOptions::new().ttl(LONG)).acquire_within(LIMIT).unwrap();
    nodes.servers()[victim].restart_empty();
    if let Next::WasDeceived = next {
        servers::open([&nodes.servers()[victim]]);
    }
    let had = match other
        .lock(&key)
        .with_options(LockOptions::new().ttl(LONG).node_limit(LIMIT))
        .try_acquire()
    {
        Ok(had) => had,
        Err(AcquireError::NoQuorum(none)) => {
            let restarted = (&*name(&nodes.servers()[victim]), NodeErrorKind::Restarted);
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
    servers::open([&nodes.servers()[victim]]);
    had.is_some()
}

#[test]
fn a_server_that_forgot_a_holder_has_no_vote_while_it_holds() {
    let nodes = quorum(5);
    for round in 0..scale(5, 500) {
        for next in [Next::IsNew, Next::KnewIt] {
            assert!(!overlaps(&nodes, round % 5, next), "{next:?} in round {round}");
        }
    }
}

/// This shows that the test above can fail.
#[test]
fn without_the_restart_guard_two_hold_the_lock() {
    let nodes = quorum(5);
    for victim in 0..5 {
        assert!(overlaps(&nodes, victim, Next::WasDeceived), "after {victim}");
    }
}

#[test]
fn a_new_server_has_no_vote_and_the_error_says_what_opens_it() {
    let servers = ServerKind::ALL.map(|kind| Server::builder(kind).tcp().start());
    let client = Client::connect(&servers.each_ref().map(Server::url).join(",")).unwrap();
    let lock = client.lock("k").ttl(LONG).node_limit(LIMIT);

    let failed = lock.try_acquire();

    let Err(AcquireError::NoQuorum(none)) = failed else { panic!("{failed:?}") };
    // Two of three servers decide, and the third may not have replied yet.
    let new = without_late(&none);
    assert!(none.granted == 0 && new.len() >= 2, "{none:?}");
    for error in new {
        assert_eq!(error.kind(), NodeErrorKind::Restarted);
        assert!(error.votes_in().is_some_and(|left| left > LONG), "{none:?}");
        let cause = error.source().unwrap().to_string();
        assert!(cause.contains("it is new, or its data"), "{cause}");
        assert!(cause.contains("`tenure init`"), "{cause}");
    }
    let reports = lock.nodes().unwrap();
    assert!(reports.iter().all(|report| report.trouble.is_some()), "{reports:?}");
}
