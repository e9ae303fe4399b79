//! A candidate campaigns again after a loss, unless waiting cannot help.

use std::collections::BTreeSet;

use tenure::{
    Client, blocking,
    error::{AcquireError, RunError},
};
use tenure_testkit::{Proxy, unique_key};

use super::in_time;
use crate::{
    ms,
    servers::{any, connect, private},
};

#[expect(dead_code, reason = "its `main` is for people")]
#[path = "../../../examples/leader.rs"]
mod example;

#[tokio::test]
async fn a_wrong_password_ends_the_campaign() {
    let proxy = Proxy::to(any());
    let address = proxy.url().replace("://", "://nobody:wrong@");
    let election = Client::connect(&address).unwrap().election(unique_key("lead"));
    let error = in_time(election.lead("me", async |_| ())).await.unwrap_err();
    assert!(matches!(error, RunError::Acquire(AcquireError::NoQuorum(_))), "{error}");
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

#[test]
fn asking_for_the_leader_does_not_transfer_the_other_candidates() {
    let server = private().start();
    let client = connect(&server.url());
    let election = client.election("scheduler");
    let _term = election.campaign("me").unwrap();
    for ticket in 1..=100 {
        let entry = format!("{ticket:0250}");
        server.cmd(&["ZADD", "{scheduler}:tenure.queue", &ticket.to_string(), &entry]);
    }
    let bytes_sent_for = |call: &dyn Fn()| {
        server.cmd(&["CONFIG", "RESETSTAT"]);
        call();
        let stats = server.cmd(&["INFO", "stats"]);
        let mut lines = stats.text().unwrap().lines();
        let sent = lines.find_map(|line| line.strip_prefix("total_net_output_bytes:"));
        sent.unwrap().parse::<usize>().unwrap()
    };

    let lock = client.lock("scheduler");
    let for_all = bytes_sent_for(&|| assert_eq!(lock.inspect().unwrap().waiters.len(), 100));
    let for_leader =
        bytes_sent_for(&|| assert_eq!(election.leader().unwrap().unwrap().value, "me"));
    assert!(for_leader < for_all / 2, "{for_leader} bytes, and {for_all} with the candidates");
}
