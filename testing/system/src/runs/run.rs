//! The plan of a run, and its execution: what a fault acts on, and where it is recorded.

use std::env;
use std::fs::{self, File};
use std::io::{BufRead, BufReader, Seek, SeekFrom};
use std::path::Path;
use std::thread::sleep;
use std::time::{Duration, Instant};

use tenure_testkit::ServerKind::{self, Valkey91};
use tenure_testkit::{Deployment, Process, Proxy, Server, TempDir};

use super::Case;
use super::stage::{Detection, Site, Stage, port_of, with_setting};
use crate::history::{Effect, Entry, Event, History, Limits, Recorder, Rule, now};
use crate::holders::Client::{self, Command, Go, Rust};
use crate::holders::{Counters, Holder, TAG, Workload};
use crate::releases;

/// Disturbs a run, records that, and returns when the servers work again.
pub(super) type Fault = fn(&mut Run<'_>);

/// What happens in a run, and what must hold.
#[derive(Clone)]
pub(super) struct Plan {
    pub(super) name: &'static str,
    pub(super) stage: Stage,
    pub(super) workload: Workload,
    pub(super) faults: &'static [Fault],
    pub(super) rules: Vec<Rule>,
    pub(super) limits: Limits,
    /// The number of holders that start before the first fault.
    pub(super) processes: usize,
    /// How long the holders work after each fault. By default that is longer than a recovery may
    /// take, so that nothing hides a stall.
    pub(super) calm: Duration,
    pub(super) replicas: Replicas,
    pub(super) detection: Detection,
    /// Every second holder is the Go client of the last release.
    pub(super) has_released_holders: bool,
    /// The client of every second holder, beginning with the first, if the plan mixes two.
    pub(super) partner: Option<Client>,
    /// The versions of the server, if the plan depends on them. CI uses the first.
    pub(super) kinds: Option<&'static [ServerKind]>,
    pub(super) clients: &'static [Client],
    pub(super) in_ci: &'static [Client],
}

/// The setting `replicas` in the holders' address.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Replicas {
    /// The address has none, so the clients wait for the replicas that they count.
    Counted,
    Zero,
    /// The number of the primary's replicas.
    All,
}

impl Plan {
    pub(super) fn new(
        name: &'static str,
        stage: Stage,
        workload: Workload,
        faults: &'static [Fault],
    ) -> Self {
        let limits = Limits::new(TTL);
        let mut plan = Self {
            name,
            stage,
            workload,
            faults,
            rules: workload.rules(),
            limits,
            // A holder, and a queue with an order.
            processes: 3,
            calm: limits.recovery + secs(2),
            replicas: Replicas::Counted,
            detection: Detection::Short,
            has_released_holders: false,
            partner: None,
            kinds: None,
            clients: &Client::ALL,
            in_ci: &[],
        };
        if matches!(stage, Stage::Quorum(_)) {
            // A quorum keeps no order, and has all versions in one run.
            plan.rules.retain(|rule| !matches!(rule, Rule::Order | Rule::NoStarvation));
            return plan.kinds(&[Valkey91]);
        }
        plan
    }

    pub(super) fn rules(mut self, more: &[Rule]) -> Self {
        self.rules.extend(more);
        self
    }

    pub(super) fn ttl(mut self, ttl: Duration) -> Self {
        self.limits.ttl = ttl;
        self
    }

    pub(super) fn processes(self, processes: usize) -> Self {
        Self { processes, ..self }
    }

    pub(super) fn calm(self, calm: Duration) -> Self {
        Self { calm, ..self }
    }

    pub(super) fn replicas(self, replicas: Replicas) -> Self {
        Self { replicas, ..self }
    }

    pub(super) fn beside_release(self) -> Self {
        Self { has_released_holders: true, ..self }
    }

    /// A copy in which Go contends with Rust.
    pub(super) fn mixed(&self, name: &'static str) -> Self {
        Self { name, partner: Some(Rust), clients: &[Go], ..self.clone() }
    }

    pub(super) fn kinds(self, kinds: &'static [ServerKind]) -> Self {
        Self { kinds: Some(kinds), ..self }
    }

    pub(super) fn clients(self, clients: &'static [Client]) -> Self {
        Self { clients, ..self }
    }

    pub(super) fn in_ci(self, in_ci: &'static [Client]) -> Self {
        Self { in_ci, ..self }
    }
}

/// A plan in progress.
pub(super) struct Run<'a> {
    pub(super) plan: &'a Plan,
    pub(super) site: &'a Site,
    pub(super) servers: &'a Deployment,
    pub(super) recorder: Recorder,
    pub(super) holders: Vec<Seat>,
    pub(super) case: &'a Case,
    counters: Counters,
    races: Option<TempDir>,
    path: &'a Path,
}

/// A client process, with its own network.
pub(super) struct Seat {
    pub(super) number: usize,
    pub(super) process: Process,
    pub(super) url: String,
    pub(super) proxies: Vec<Proxy>,
}

impl<'a> Run<'a> {
    /// Runs a case. Panics if the servers do not recover from a fault, or a holder crashes.
    pub(super) fn record(case: &Case, path: &Path) -> History {
        let plan = &case.plan;
        let site = plan.stage.start_with(case.kind, plan.detection);
        let has_guarded_calls = case.client != Command && !matches!(plan.stage, Stage::Quorum(_));
        let guarded_ports = site.members().filter(|_| has_guarded_calls).map(port_of).collect();
        let mut run = Run {
            plan,
            site: &site,
            servers: &site.servers,
            recorder: Recorder::create(path, plan.limits),
            holders: Vec::new(),
            case,
            counters: Counters::start(guarded_ports),
            races: case.detects_races().then(TempDir::new),
            path,
        };
        for _ in 0..plan.processes {
            run.add_holder();
        }
        if plan.processes > 0 {
            run.wait_for_holders();
            run.wait_for_holds(1);
        }
        for fault in plan.faults {
            fault(&mut run);
            run.wait_for_holders();
            if !run.holders.is_empty() {
                sleep(plan.calm);
            }
        }
        run.finish();
        run.record_races();
        run.history()
    }

    fn record_races(&self) {
        let Some(directory) = &self.races else { return };
        for report in fs::read_dir(directory.path()).expect("list the reports of races") {
            let text = report.and_then(|report| fs::read_to_string(report.path()));
            let text = text.expect("read the report of a race");
            // The directory also has an empty lock file.
            if !text.is_empty() {
                self.probe("data race", Some(text));
            }
        }
    }

    /// Starts one more client process.
    pub(super) fn add_holder(&mut self) {
        let (url, proxies) = self.site.connect();
        self.add_holder_at(&url, proxies);
    }

    /// Starts a process of each client in a plan that mixes two.
    pub(super) fn add_two_holders(&mut self) {
        self.add_holder();
        self.add_holder();
    }

    /// Starts one more client process, with a network that the caller has prepared.
    pub(super) fn add_holder_at(&mut self, url: &str, proxies: Vec<Proxy>) {
        let number = self.holders.len();
        let url = self.with_replicas(url);
        let process = self.spawn(number, &url);
        self.holders.push(Seat { number, process, url, proxies });
    }

    /// Starts a process that makes no call before [`Self::start_work`]. Returns once it is ready.
    pub(super) fn add_idle_holder_at(&mut self, url: &str) {
        let number = self.holders.len();
        let url = self.with_replicas(url);
        let process = self.spawn_idle(number, &url);
        // A holder reads its input once it is ready, and this line is longer than a pipe holds.
        let mut seat = Seat { number, process, url, proxies: Vec::new() };
        seat.process.send(&format!("[]{}", " ".repeat(2 * PIPE_BYTES)));
        self.holders.push(seat);
    }

    /// Gives the holders their work. All of them must be idle.
    pub(super) fn start_work(&mut self) {
        for Seat { number, process, .. } in &mut self.holders {
            process.send(&self.plan.workload.order(*number, self.plan.limits.ttl, self.case.seed));
        }
    }

    fn with_replicas(&self, url: &str) -> String {
        match self.plan.replicas {
            Replicas::Counted => url.to_owned(),
            Replicas::Zero => with_setting(url, "replicas=0"),
            Replicas::All => {
                with_setting(url, &format!("replicas={}", self.servers.replicas_of(TAG).len()))
            }
        }
    }

    pub(super) fn spawn(&self, number: usize, url: &str) -> Process {
        let mut process = self.spawn_idle(number, url);
        process.send(&self.plan.workload.order(number, self.plan.limits.ttl, self.case.seed));
        process
    }

    fn spawn_idle(&self, number: usize, url: &str) -> Process {
        let is_released = self.plan.has_released_holders && number % 2 == 1;
        if is_released {
            self.recorder.record(Event::Released { client: number });
        }
        let partner = self.plan.partner.filter(|_| number.is_multiple_of(2));
        let client = partner.unwrap_or(self.case.client);
        let released = (is_released || client == Go && tests_released_go())
            .then(|| releases::go_program().expect("the release's holder"));
        let holder = Holder {
            client,
            released: released.as_deref(),
            number,
            url,
            ttl: self.plan.limits.ttl,
            history: self.path,
            counters: &self.counters,
            races: self.races.as_ref().map(TempDir::path),
        };
        Process::spawn(&mut holder.command().expect("the holder's program"))
    }

    /// The primary of all locks, which share a slot.
    pub(super) fn primary(&self) -> &'a Server {
        self.servers.primary_of(TAG)
    }

    /// The proxies of all holders.
    pub(super) fn proxies(&self) -> impl Iterator<Item = &Proxy> {
        self.holders.iter().flat_map(|seat| &seat.proxies)
    }

    pub(super) fn history(&self) -> History {
        History::read(self.path).expect("a well-formed history")
    }

    /// Records a fault that concerns all clients, and lasts as long as `inject` runs.
    pub(super) fn fault<T>(
        &mut self,
        name: &str,
        effect: Effect,
        inject: impl FnOnce(&mut Self) -> T,
    ) -> T {
        self.recorder.record(Event::Fault { name: name.to_owned(), client: None, effect });
        let result = inject(self);
        self.recorder.record(Event::Healed { name: name.to_owned(), client: None });
        result
    }

    /// The same for one of several simultaneous faults, which may concern only one client.
    pub(super) fn during(
        &self,
        name: &str,
        client: Option<usize>,
        effect: Effect,
        inject: impl FnOnce(),
    ) {
        self.recorder.record(Event::Fault { name: name.to_owned(), client, effect });
        inject();
        self.recorder.record(Event::Healed { name: name.to_owned(), client });
    }

    /// Records the outcome of a check that only one fault needs.
    pub(super) fn probe(&self, name: &str, error: Option<String>) {
        self.recorder.record(Event::Probe { name: name.to_owned(), error });
    }

    /// Waits until each holder has asked for a lock. The observer of an election never does.
    pub(super) fn wait_for_holders(&self) {
        let observers = usize::from(self.plan.workload == Workload::Leaders);
        wait_until("each holder asks for a lock", || {
            let waits = self.history().waits;
            let has_asked = |seat: &Seat| waits.iter().any(|wait| wait.worker.0 == seat.number);
            self.holders.iter().skip(observers).all(has_asked)
        });
    }

    /// Returns as soon as this client begins a hold, or after `limit`.
    pub(super) fn wait_for_next_hold(&self, client: usize, limit: Duration) {
        let mut file = BufReader::new(File::open(self.path).expect("open the history"));
        file.seek(SeekFrom::End(0)).expect("find the end of the history");
        let began = Instant::now();
        while began.elapsed() < limit {
            let mut line = String::new();
            file.read_line(&mut line).expect("read the history");
            match serde_json::from_str(&line) {
                Ok(Entry { event: Event::Begin { worker, .. }, .. }) if worker.0 == client => {
                    return;
                }
                Ok(_) => {}
                Err(_) => sleep(millis(2)),
            }
        }
    }

    /// Waits until this many holds have begun in the whole run.
    pub(super) fn wait_for_holds(&self, count: usize) {
        wait_until("locks are granted", || self.history().holds.len() >= count);
    }

    /// The holds so far. It takes no time from a crowd, as parsing the history would.
    pub(super) fn count_holds(&self) -> usize {
        fs::read_to_string(self.path).expect("read the history").matches("\"Begin\"").count()
    }

    /// The commits of one client so far. It parses only their lines, so polling it costs little.
    pub(super) fn count_commits(&self, client: usize) -> usize {
        let text = fs::read_to_string(self.path).expect("read the history");
        let lines = text.lines().filter(|line| line.contains("\"Commit\""));
        let entries = lines.filter_map(|line| serde_json::from_str::<Entry>(line).ok());
        entries
            .filter(|it| matches!(it.event, Event::Commit { worker, .. } if worker.0 == client))
            .count()
    }

    /// Counts the holds that begin in the coming period.
    pub(super) fn holds_within(&self, period: Duration) -> usize {
        let start = now();
        sleep(period);
        self.history().holds.iter().filter(|hold| hold.begin >= start).count()
    }

    /// Lets the holders end their work. Does nothing if they have.
    pub(super) fn finish(&mut self) {
        let site = self.site;
        self.finish_at(|| site.settled_primary());
    }

    /// The same while two servers call themselves the primary. `primary` finds the real one.
    pub(super) fn finish_at<'s>(&mut self, primary: impl Fn() -> &'s Server) {
        if self.holders.is_empty() {
            return;
        }
        self.recorder.record(Event::Finish);
        for seat in &mut self.holders {
            seat.process.close_input();
        }
        for seat in self.holders.drain(..) {
            let ran = seat.process.wait();
            assert_eq!(ran.code, Some(0), "holder {}: {ran}", seat.number);
        }
        self.counters.record(&self.recorder, primary);
    }
}

/// Whether the last release's Go client replaces today's in all cases.
pub(super) fn tests_released_go() -> bool {
    env::var_os("TENURE_GO_RELEASE").is_some()
}

/// Polls more slowly than the testkit, since several runs wait for seconds at the same time.
pub(crate) fn wait_until(what: &str, mut condition: impl FnMut() -> bool) {
    let started = Instant::now();
    while !condition() {
        assert!(started.elapsed() < LIMIT, "not within {LIMIT:?}: {what}");
        sleep(STEP);
    }
}

pub(super) const fn secs(seconds: u64) -> Duration {
    Duration::from_secs(seconds)
}

pub(super) const fn millis(count: u64) -> Duration {
    Duration::from_millis(count)
}

/// The capacity of a pipe on Linux.
const PIPE_BYTES: usize = 64 * 1024;
/// The recorded end of a fault is late by up to this much.
const STEP: Duration = Duration::from_millis(50);
/// Enough for several split votes of the sentinels, of which each costs 20 s.
const LIMIT: Duration = secs(90);
/// The default of the libraries.
pub(super) const TTL: Duration = secs(10);
