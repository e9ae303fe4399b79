//! The world of a plan, with its servers and the programs of its clients.

use std::{cell::RefCell, rc::Rc};

use super::{
    arrivals::Arrivals,
    faults::Targets,
    plan::Plan,
    program::{Claims, ClientProgram},
};
use crate::{
    Server, Task, World,
    handles::open,
    network::{Latency, Tail},
    process::Process,
    random::Draw,
};

/// A run in progress.
pub(super) struct Stage {
    pub(super) plan: Plan,
    pub(super) servers: Vec<Server>,
    pub(super) clients: Vec<Caller>,
    pub(super) claims: Rc<RefCell<Claims>>,
    pub(super) arrivals: Arrivals,
    /// The number of scripts that carried out several ops.
    pub(super) batches: usize,
    pub(super) world: World,
}

/// A client's process, and the program in it.
pub(super) struct Caller {
    pub(super) process: Rc<Process>,
    program: Task<()>,
}

impl Caller {
    /// Whether the program has finished, or was killed.
    pub(super) fn is_over(&self) -> bool {
        !self.process.is_alive() || self.program.is_finished()
    }
}

impl Stage {
    pub(super) fn new(plan: &Plan, tells_story: bool) -> Self {
        let world = World::with(plan.seed, Latency::Seeded(plan.seed, tail(plan)), tells_story);
        let servers: Vec<_> = (0..plan.servers).map(|_| world.server()).collect();
        let mut draw = Draw::new(plan.seed ^ 0x5e7);
        for server in &servers {
            configure(server, plan, &mut draw);
            open(server);
        }
        let url = servers.iter().map(Server::url).collect::<Vec<_>>().join(",");
        let claims = Rc::<RefCell<Claims>>::default();
        let mut targets =
            Targets { clients: Vec::new(), servers: servers.clone(), claims: Rc::clone(&claims) };
        let mut clients = Vec::new();
        for (index, its_plan) in plan.clients.iter().enumerate() {
            let builder = tenure::Client::builder().address(&url);
            let client =
                world.drifting_client(&format!("client{index}"), builder, its_plan.drift_ppm);
            let program = Rc::new(ClientProgram {
                index,
                client: tenure::Client::clone(&client),
                story: world.state.story.clone(),
                claims: Rc::clone(&claims),
            });
            let program = client.start(program.run(its_plan.clone()));
            clients.push(Caller { process: Rc::clone(&client.process), program });
            targets.clients.push(client);
        }
        let targets = Rc::new(targets);
        for fault in &plan.faults {
            world.start(Rc::clone(&targets).suffer(fault.clone()));
        }
        let arrivals = Arrivals::default();
        Self { plan: plan.clone(), servers, clients, claims, arrivals, batches: 0, world }
    }

    pub(super) fn now(&self) -> u64 {
        self.world.state.clock.now()
    }

    /// Runs the clients until none has anything to do, and reads what the servers have received.
    pub(super) fn catch_up(&mut self) {
        self.world.state.run_processes();
        for server in &self.servers {
            for command in server.take_received() {
                self.batches +=
                    usize::from(command.script.is_some_and(|it| it.ends_with("_batch")));
                if self.plan.promises_order() {
                    let is_heard =
                        |channel: &[u8]| !server.state().subscribers(channel, false).is_empty();
                    self.arrivals.record(&command, is_heard);
                }
            }
        }
    }

    /// Advances to the next event, or to `stop`. Returns false if there is neither.
    pub(super) fn advance(&self, stop: Option<u64>) -> bool {
        let state = &self.world.state;
        let Some(end) = state.next_at().into_iter().chain(stop).min() else { return false };
        state.step(end);
        true
    }

    /// Runs code in the context of a client.
    pub(super) fn as_client<T>(&self, client: usize, code: impl FnOnce() -> T) -> T {
        let _host = self.clients[client].process.enter();
        code()
    }
}

fn tail(plan: &Plan) -> Tail {
    let mut holds = plan.clients.iter().flat_map(|client| &client.holds);
    match plan.is_slow {
        true => Tail::Heavy,
        false if holds.any(|hold| hold.due_ms.is_some()) => Tail::Short,
        false => Tail::Long,
    }
}

/// Gives a server a clock that is a little wrong, and the restrictions of the plan.
fn configure(server: &Server, plan: &Plan, draw: &mut Draw) {
    server.configure("has a clock of its own", |settings| {
        settings.ahead_us = i64::try_from(draw.below(400_000)).expect("small") - 200_000;
        settings.drift_ppm = i64::try_from(draw.below(1_001)).expect("small") - 500;
    });
    if !plan.permits_kill {
        server.deny("client|kill");
    }
    if !plan.has_resp3 {
        server.remove_command("hello");
    }
}
