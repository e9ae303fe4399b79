//! Jobs that run once per period, while servers fail.

use std::thread;

use tenure::{AcquireError, JobState, Once, Period, blocking::Lock};
use tenure_testkit::{Gated, Proxy, Server, eventually, unique_key};

use crate::{
    LIMIT, ms,
    nodes::{self, Nodes},
    secs,
    servers::{self, connect, private, with_each_kind},
};

fn today() -> Period {
    Period::named("today")
}

fn record_key(key: &str) -> String {
    format!("{{{key}}}:tenure.run.period.today")
}

fn run(lock: &Lock) {
    let Once::Due(run) = lock.once(&today()).unwrap() else { panic!("it is not due") };
    run.succeed().unwrap();
}

/// Three servers of which only the last has the record of a run: the first has lost its data, and
/// the second was not reached. All of them vote.
fn one_record_is_left(key: &str) -> Nodes {
    let nodes = Nodes::start(3);
    let lock = nodes.client().lock(key).ttl(ms(500)).max_ttl(ms(500));
    run(&lock.clone().ttl(secs(10)).max_ttl(secs(10)));
    nodes.becomes_free(key);
    nodes.0[0].cmd(&["FLUSHALL"]);
    nodes.0[1].cmd(&["DEL", &record_key(key)]);
    eventually(LIMIT, "the first server votes again", || {
        drop(lock.try_acquire());
        lock.nodes().unwrap().iter().all(|report| report.trouble.is_none())
    });
    nodes.becomes_free(key);
    nodes
}

fn short(lock: Lock) -> Lock {
    lock.ttl(ms(500)).max_ttl(ms(500))
}

#[test]
fn a_server_that_lost_its_data_does_not_show_that_a_job_has_not_run() {
    let key = unique_key("job");
    let nodes = one_record_is_left(&key);
    nodes.0[2].kill();
    let lock = short(nodes.client().lock(&key));
    eventually(LIMIT, "it is refused for that reason", || match lock.once(&today()) {
        Err(error @ AcquireError::NoQuorum(_)) => error.to_string().contains("may have run"),
        Ok(Once::Running(_)) => false,
        other => panic!("{other:?}"),
    });
}

#[test]
fn a_late_server_is_waited_for_and_its_record_is_restored_on_the_others() {
    let key = unique_key("job");
    let nodes = one_record_is_left(&key);
    let proxies = nodes.proxies();
    proxies[2].delay(ms(30));
    let lock = short(connect(&servers::behind(&proxies)).lock(&key));
    eventually(LIMIT, "all servers have the record", || {
        let once = lock.once(&today());
        assert!(!matches!(once, Ok(Once::Due(_))), "it runs again");
        nodes.0.iter().all(|server| servers::exists(server, &record_key(&key)))
    });
}

#[test]
fn restoring_an_old_record_keeps_the_last_run() {
    let key = unique_key("job");
    let nodes = Nodes::start(3);
    let proxies = nodes.proxies();
    let lock = nodes::warm(&proxies).lock(&key);
    run(&lock);
    let Once::Due(later) = lock.once(&Period::named("later")).unwrap() else { panic!("not due") };
    let number = later.lease().fencing_token();
    later.succeed().unwrap();
    nodes.becomes_free(&key);
    nodes.0[0].cmd(&["DEL", &record_key(&key)]);
    proxies[2].delay(ms(30));
    eventually(LIMIT, "the record is restored", || {
        assert!(matches!(lock.once(&today()).unwrap(), Once::Done(_)));
        servers::exists(&nodes.0[0], &record_key(&key))
    });
    assert_eq!(lock.last_run().unwrap().unwrap().number, number);
}

/// Each host is near one of the two servers that are left, so each gets one vote at first.
#[test]
fn one_of_two_hosts_that_split_the_vote_runs_the_job() {
    let nodes = Nodes::start(3);
    let networks = [nodes.proxies(), nodes.proxies()];
    let clients = networks.each_ref().map(|proxies| nodes::warm(proxies));
    nodes.0[2].kill();
    networks[0][1].delay(ms(15));
    networks[1][0].delay(ms(15));
    for _ in 0..5 {
        let key = unique_key("job");
        let runs = thread::scope(|scope| {
            let hosts = clients.each_ref().map(|client| {
                scope.spawn(|| match client.lock(&key).once(&today()) {
                    Ok(Once::Due(run)) => run.succeed().is_ok(),
                    _ => false,
                })
            });
            hosts.map(|host| host.join().unwrap())
        });
        assert_eq!(runs.iter().filter(|ran| **ran).count(), 1);
    }
}

/// The outage is longer than the time limit of any request.
#[test]
fn a_job_begins_after_the_replies_to_its_start_were_lost_for_a_while() {
    let server = private().start();
    let proxy = Proxy::to(&server);
    let lock = connect(&proxy.url()).lock("job").ttl(secs(60));
    assert_eq!(lock.last_run().unwrap(), None);
    // A read, the acquisition, and another read.
    proxy.gate_replies(3, Gated::Swallowed);
    thread::scope(|scope| {
        scope.spawn(|| {
            eventually(LIMIT, "the start is recorded", || {
                servers::exists(&server, &record_key("job"))
            });
            thread::sleep(secs(3));
            proxy.heal();
        });
        run(&lock);
    });
}

#[test]
fn a_start_that_is_not_confirmed_says_what_may_remain() {
    let server = private().start();
    let proxy = Proxy::to(&server);
    let lock = connect(&proxy.url()).lock("job").ttl(secs(2));
    assert_eq!(lock.last_run().unwrap(), None);
    proxy.gate_replies(3, Gated::Swallowed);
    let error = lock.once(&today()).unwrap_err().to_string();
    assert!(error.contains("could not record the start") && error.contains("retry"), "{error}");
}

#[test]
fn a_server_that_a_job_has_filled_records_its_success_and_its_minimum_hold() {
    with_each_kind(|kind| {
        let server = Server::start(kind);
        let lock = connect(&server.url()).lock("job").min_hold(secs(600)).label("me");
        let Once::Due(run) = lock.once(&today()).unwrap() else { panic!("it is not due") };
        assert!(server.cmd(&["CONFIG", "SET", "maxmemory", "1"]).is_ok());
        run.succeed().unwrap();
        let state = lock.last_run().unwrap().unwrap().state;
        assert!(matches!(state, JobState::Succeeded { .. }), "{state:?}");
        assert_eq!(lock.inspect().unwrap().held.unwrap().holder.to_string(), "me, cooling down");
    });
}

/// Its client died, so only the lock shows that it has failed.
#[test]
fn a_call_that_does_not_run_the_job_leaves_no_minimum_hold() {
    let key = unique_key("job");
    let lock = connect(&servers::any().url()).lock(&key);
    drop(lock.once(&today()).unwrap());
    servers::eventually_free(servers::any(), &key);
    let lock = lock.min_hold(secs(600));
    assert!(matches!(lock.once(&today()).unwrap(), Once::Failed(_)));
    servers::eventually_free(servers::any(), &key);
}
