//! Plays a plan in a world, and writes its history.

use std::{cell::RefCell, rc::Rc, time::Duration};

use tenure_core::JobRecord;
use tracing::Level;

use super::{
    history::{History, Hold, NEVER},
    instance::{Instance, KEY},
    plan::{Fault, FaultKind, INSTANCES, InstanceFault, LoopPlan, ServerFault},
};
use crate::{
    Client, Deployment, Server, World,
    handles::Parts,
    network::{Latency, Tail},
    now, sleep,
    time::{EPOCH_US, nanos},
    timeout,
};

/// Returns the history, and the story if that was asked for.
pub(super) fn play(plan: &LoopPlan, tells_story: bool) -> (History, Vec<String>) {
    let world = World::with(plan.seed, Latency::Seeded(plan.seed, Tail::Short), tells_story);
    world.keep_logs();
    let mut stage = Stage::new(&world, plan);
    let mut edges: Vec<_> = plan
        .faults
        .iter()
        .flat_map(|fault| [(fault.span.start, fault), (fault.span.end, fault)])
        .filter(|(at, _)| *at < plan.end())
        .collect();
    edges.sort_by_key(|(at, fault)| (*at, fault.span.start));
    for (at, fault) in edges {
        stage.run_until(at);
        if at == fault.span.start {
            stage.begin(fault);
        } else {
            stage.end(fault);
        }
    }
    stage.run_until(plan.end());
    let mut history = stage.history.take();
    history.warnings = world.logs();
    history.warnings.retain(|it| it.level <= Level::WARN && it.client != STRANGER);
    (history, world.state.story.lines())
}

struct Stage<'a> {
    world: &'a World,
    plan: &'a LoopPlan,
    deployment: Deployment,
    /// The latest process of each instance.
    instances: [Rc<Instance>; INSTANCES],
    stranger: Client,
    history: Rc<RefCell<History>>,
}

impl<'a> Stage<'a> {
    fn new(world: &'a World, plan: &'a LoopPlan) -> Self {
        let deployment = world.deploy(plan.setup);
        world.advance(plan.start());
        let history = Rc::default();
        let url = deployment.url();
        let instances = std::array::from_fn(|_| Instance::start(world, url, plan, &history));
        let stranger = world.client(STRANGER, url);
        Self { world, plan, deployment, instances, stranger, history }
    }

    /// Lets time pass, and looks at the servers after every event.
    fn run_until(&self, end: Duration) {
        let state = &self.world.state;
        loop {
            state.run_processes();
            let servers = self.deployment.servers_of(KEY);
            self.note_holders(&servers);
            self.note_record(&servers);
            // A key may expire without any event.
            let next = end.min(self.world.now() + self.plan.ttl / 10);
            if !state.step(nanos(next)) && next == end {
                return;
            }
        }
    }

    fn note_holders(&self, servers: &[Server]) {
        let History { holds, processes, .. } = &mut *self.history.borrow_mut();
        let mut tokens: Vec<_> = servers.iter().filter_map(|server| server.get(KEY)).collect();
        tokens.sort();
        tokens.dedup();
        for hold in holds.iter_mut().filter(|hold| hold.span.end == NEVER) {
            if !tokens.contains(&hold.token) {
                hold.span.end = self.world.now();
            }
            tokens.retain(|token| *token != hold.token);
        }
        for token in tokens {
            let (_, label) = token.split_once('@').expect("a token with a label");
            let process = processes.iter().position(|it| it.name == label);
            assert!(process.is_some() || label == STRANGER, "nobody has the token {token}");
            holds.push(Hold { token, process, span: self.world.now()..NEVER });
        }
    }

    fn note_record(&self, servers: &[Server]) {
        let stored = servers.iter().filter_map(|server| server.get(LAST_RUN));
        let records = stored.map(|text| JobRecord::read(text.as_bytes()).expect("a record"));
        let newest =
            records.reduce(|one, other| if other.is_newer_than(&one) { other } else { one });
        let Some(record) = newest else { return };
        let unit_secs = if self.plan.is_cron { 1 } else { self.plan.interval.as_secs() };
        let since_1970 = Duration::from_secs(record.period * unit_secs);
        let scheduled = since_1970 - Duration::from_micros(EPOCH_US);
        let started = &mut self.history.borrow_mut().started;
        if record.attempt > 0 {
            started.insert(scheduled);
        } else if self.world.now() < scheduled + self.plan.interval {
            started.remove(&scheduled);
        }
    }

    fn begin(&self, fault: &Fault) {
        match fault.kind {
            FaultKind::Server(kind) => {
                for server in self.deployment.servers_of(KEY) {
                    match kind {
                        ServerFault::Restart | ServerFault::Failover => server.kill(),
                        ServerFault::Freeze => server.freeze(),
                        ServerFault::Unplug => server.unplug(),
                        ServerFault::Refuse(trouble) => server.set_trouble(Some(trouble)),
                    }
                }
            }
            FaultKind::Instance(index, kind) => self.strike(&self.instances[index], kind, fault),
            FaultKind::Stranger => self.hold_as_stranger(fault.span.end),
        }
    }

    fn strike(&self, instance: &Instance, kind: InstanceFault, fault: &Fault) {
        let mut span = fault.span.clone();
        let process = &mut self.history.borrow_mut().processes[instance.process];
        match kind {
            InstanceFault::Block => {
                self.world.note(&format!("** {} is blocked until {:?}", process.name, span.end));
                instance.blocked_until.set(span.end);
            }
            InstanceFault::Pause => instance.client.stop(),
            InstanceFault::Unplug => instance.client.unplug(),
            InstanceFault::Stop => {
                self.world.note(&format!("** {} is told to stop", process.name));
                instance.stopping.notify_one();
                span.end = NEVER;
            }
            InstanceFault::Kill => {
                instance.client.kill();
                span.end = NEVER;
            }
        }
        process.faults.push((span, kind));
    }

    fn hold_as_stranger(&self, end: Duration) {
        let lock = self.stranger.lock(KEY).ttl(self.plan.ttl);
        self.stranger.start(async move {
            let _guard = timeout(end - now(), lock.acquire()).await;
            sleep(end - now()).await;
        });
    }

    fn end(&mut self, fault: &Fault) {
        match fault.kind {
            FaultKind::Server(kind) => {
                for server in self.deployment.servers_of(KEY) {
                    match kind {
                        ServerFault::Restart => server.start_again(),
                        ServerFault::Failover => self.fail_over(),
                        ServerFault::Freeze => server.thaw(),
                        ServerFault::Unplug => server.plug_in(),
                        ServerFault::Refuse(_) => server.set_trouble(None),
                    }
                }
            }
            FaultKind::Instance(index, InstanceFault::Pause) => {
                self.instances[index].client.go_on();
            }
            FaultKind::Instance(index, InstanceFault::Unplug) => {
                self.instances[index].client.plug_in();
            }
            FaultKind::Instance(index, InstanceFault::Stop | InstanceFault::Kill) => {
                let url = self.deployment.url();
                self.instances[index] = Instance::start(self.world, url, self.plan, &self.history);
            }
            FaultKind::Instance(_, InstanceFault::Block) | FaultKind::Stranger => {}
        }
    }

    /// Promotes a replica, and replaces it.
    fn fail_over(&self) {
        let Parts::Sentinels(group) = &self.deployment.parts else { panic!("no sentinels") };
        let successor = group.replicas().into_iter().find(Server::is_up).expect("a replica");
        group.fail_over_to(&successor);
        _ = group.add_replica();
    }
}

/// The name of the client that uses the job's lock for something else.
const STRANGER: &str = "stranger";

const LAST_RUN: &str = "{job}:tenure.run.last";
