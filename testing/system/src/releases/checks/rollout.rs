//! A rolling upgrade under load, during which a replica restarts while both versions run. No lock
//! may get a second holder, and no call may fail.

use std::fs;
use std::path::Path;
use std::thread::sleep;
use std::time::Duration;

use tenure_testkit::{Deployment, PATIENCE, Process, Server, ServerKind, Setup, eventually};

use crate::history::{Effect, Event, History, Limits, Recorder};
use crate::holders::{Client, Counters, Holder, TAG, Workload};
use crate::releases::build::go_program;
use crate::releases::last::work_dir;
use crate::releases::versions::Versions;

pub(super) fn under_sentinel(versions: &Versions) {
    upgrade(versions, Setup::Sentinel, "rollout-sentinel.jsonl");
}

pub(super) fn at_three_shards(versions: &Versions) {
    upgrade(versions, Setup::Cluster, "rollout-cluster.jsonl");
}

fn upgrade(versions: &Versions, setup: Setup, file: &str) {
    Client::Go.prepare().expect("build today's Go holder");
    let servers = Deployment::builder(setup).kind(ServerKind::Valkey91).start();
    let primary = servers.primary_of(TAG);
    let path = work_dir().join(file);
    fs::create_dir_all(work_dir()).expect("create the directory of the history");
    // Other suites share the host.
    let recorder =
        Recorder::create(&path, Limits { delay: Duration::from_secs(2), ..Limits::new(TTL) });
    let counters = Counters::start(servers.servers().iter().filter_map(Server::port).collect());
    let mut service =
        Service { versions, url: servers.url(), path: &path, counters: &counters, started: 0 };

    let old = [Client::Go, Client::Command, Client::Go].map(|client| service.start(client, true));
    let [first, second, third] = old;
    let mut running = vec![service.replace(first, Client::Go)];
    running.push(service.replace(second, Client::Command));
    // The release has no holder in Rust.
    running.push(service.start(Client::Rust, false));
    restart_replica(&servers, &recorder);
    running.push(service.replace(third, Client::Go));

    recorder.record(Event::Finish);
    running.into_iter().for_each(stop);
    counters.record(&recorder, || primary);
    let history = service.history();
    println!("{setup}: {}", history.figures());
    if let Err(reason) = history.judge(&WORKLOAD.rules()) {
        panic!("{reason}\nhistory: {}", path.display());
    }
}

/// What the instances of the service have in common.
struct Service<'a> {
    versions: &'a Versions,
    url: String,
    path: &'a Path,
    counters: &'a Counters,
    /// The number of instances so far.
    started: usize,
}

impl Service<'_> {
    /// Starts an instance, and waits until it has had the shared lock several times.
    fn start(&mut self, client: Client, is_old: bool) -> Process {
        let number = self.started;
        self.started += 1;
        let released =
            (is_old && client == Client::Go).then(|| go_program().expect("the release's holder"));
        let holder = Holder {
            client,
            released: released.as_deref(),
            number,
            url: &self.url,
            ttl: TTL,
            history: self.path,
            counters: self.counters,
            races: None,
        };
        let tool = if is_old { &self.versions.old } else { &self.versions.today };
        let mut command = holder.command().expect("the holder's program");
        let mut process = Process::spawn(command.env("TENURE_COMMAND", tool.program()));
        process.send(&WORKLOAD.order(number, TTL, 0));
        eventually(PATIENCE, "the instance works", || {
            // Parsing the history without a pause would take the instances' processor time.
            sleep(Duration::from_millis(100));
            let holds = self.history().holds;
            let shared = holds.iter().filter(|hold| hold.key.ends_with("short"));
            shared.filter(|hold| hold.worker.0 == number).count() >= 3
        });
        process
    }

    /// Starts an instance of today's version, and then stops the old one.
    fn replace(&mut self, old: Process, client: Client) -> Process {
        let new = self.start(client, false);
        stop(old);
        new
    }

    fn history(&self) -> History {
        History::read(self.path).expect("a well-formed history")
    }
}

fn stop(mut instance: Process) {
    instance.close_input();
    instance.wait().code(0);
}

/// The restart may delay calls, but excuses nothing else.
fn restart_replica(servers: &Deployment, recorder: &Recorder) {
    let replica = servers.replicas_of(TAG)[0];
    let name = "restart of a replica".to_owned();
    recorder.record(Event::Fault { name: name.clone(), client: None, effect: Effect::Delay });
    replica.kill();
    sleep(DOWNTIME);
    replica.start_again();
    eventually(PATIENCE, "the replica has its data again", || {
        let info = replica.cmd(&["INFO", "replication"]);
        info.text().is_some_and(|info| info.contains("master_link_status:up"))
    });
    recorder.record(Event::Healed { name, client: None });
}

const WORKLOAD: Workload = Workload::Audited;
/// The default of the libraries.
const TTL: Duration = Duration::from_secs(10);
/// Longer than a client repeats a call, so that one that kept waiting for the replica would fail.
const DOWNTIME: Duration = Duration::from_secs(7);
