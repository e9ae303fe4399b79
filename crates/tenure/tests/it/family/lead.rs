//! A candidate keeps campaigning through losses and outages, unless waiting cannot help.

use std::{
    collections::BTreeSet,
    sync::atomic::{AtomicU32, Ordering},
};

use smol::future::zip;
use tenure::{AcquireError, Client, InspectError, LockOptions, RunError, Wait, blocking};
use tenure_testkit::{Proxy, unique_key};
use tokio::sync::mpsc;

use super::in_time;
use crate::{
    ms,
    servers::{any, private},
};

#[expect(dead_code, reason = "its `main` is for people")]
#[path = "../../../examples/leader.rs"]
mod example;

/// On an executor without tokio's timers.
#[test]
fn a_leader_returns_after_its_server_was_gone() {
    let server = private().start();
    let election = Client::connect(&server.url()).unwrap().election("scheduler");
    let election = election.with_options(LockOptions::new().ttl(ms(1000)));
    let (terms, mut begun) = mpsc::unbounded_channel();
    let restarts = AtomicU32::new(0);
    let leads = election.lead("me", async |lease| {
        terms.send(lease.clone()).unwrap();
        if restarts.load(Ordering::SeqCst) == 0 {
            std::future::pending::<()>().await;
        }
        lease.fencing_token()
    });
    let outage = async {
        let first = begun.recv().await.unwrap();
        server.kill();
        first.lost().await;
        let mut observer = election.observe();
        // The second call pauses first, so the candidate has failed meanwhile, too.
        for _ in 0..2 {
            assert!(matches!(observer.next().await, Err(InspectError::Unanswered(_))));
        }
        server.start_again();
        restarts.fetch_add(1, Ordering::SeqCst);
        first.fencing_token()
    };
    let (last, first) = smol::block_on(in_time(zip(leads, outage)));
    assert!(last.unwrap() > first);
    assert_eq!(smol::block_on(election.leader()).unwrap(), None);
}

#[tokio::test]
async fn a_campaign_outlasts_a_server_that_was_never_reached_until_its_wait_is_over() {
    let proxy = Proxy::to(any());
    proxy.refuse();
    let patient = Client::connect(&proxy.url()).unwrap().election(unique_key("lead"));
    let impatient = patient.with_options(LockOptions::new().wait(Wait::Within(ms(200))));
    let outage = async {
        let error = impatient.lead("impatient", async |_| ()).await.unwrap_err();
        assert!(matches!(error, RunError::Acquire(AcquireError::NoQuorum(_))), "{error}");
        proxy.heal();
    };
    let (led, ()) = in_time(zip(patient.lead("patient", async |_| 7), outage)).await;
    assert_eq!(led.unwrap(), 7);
}

#[tokio::test]
async fn a_wrong_password_ends_the_campaign() {
    let proxy = Proxy::to(any());
    let address = proxy.url().replace("://", "://nobody:wrong@");
    let election = Client::connect(&address).unwrap().election(unique_key("lead"));
    let error = in_time(election.lead("me", async |_| ())).await.unwrap_err();
    assert!(matches!(error, RunError::Acquire(AcquireError::NoQuorum(_))), "{error}");
}

#[tokio::test]
async fn closing_the_client_ends_its_leader_and_its_observer() {
    let client = Client::connect("memory://").unwrap();
    let election = client.election("scheduler");
    let leads = election.lead("me", |_| std::future::pending::<()>());
    let observes = async {
        let mut observer = election.observe();
        while observer.next().await.unwrap().is_none() {}
        zip(observer.next(), client.close()).await.0
    };
    let (led, observed) = in_time(zip(leads, observes)).await;
    assert!(matches!(led, Err(RunError::Acquire(AcquireError::EngineStopped { .. }))), "{led:?}");
    assert!(matches!(observed, Err(InspectError::EngineStopped { .. })), "{observed:?}");
}

#[test]
fn blocking_work_that_returns_after_a_loss_runs_again() {
    let client = blocking::Client::connect("memory://").unwrap();
    let mut terms = 0;
    let led = client.election("scheduler").lead("me", |_| {
        terms += 1;
        if terms == 1 {
            client.lock("scheduler").force_release().unwrap();
        }
        terms
    });
    assert_eq!(led.unwrap(), 2);
}

#[tokio::test]
async fn each_replica_of_the_example_has_a_term() {
    let terms = in_time(example::deploy(&any().url(), ms(1))).await.unwrap();
    assert_eq!(terms.into_iter().collect::<BTreeSet<_>>().len(), 3);
}
