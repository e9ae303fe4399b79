//! A client's process: its tasks, on their own host.

use std::{
    cell::{Cell, RefCell},
    future::Future,
    pin::Pin,
    rc::Rc,
    sync::{
        Arc,
        atomic::{AtomicBool, Ordering},
    },
    task::{Context, Poll, Wake, Waker},
};

use tenure::simulation::{self, Host};
use tokio::task::LocalSet;

use super::{
    host::SimulatedHost,
    network::Wires,
    program::{Claims, ClientProgram},
    scenario::Scenario,
};

/// A client's process.
pub(super) struct ClientProcess {
    pub(super) host: Rc<SimulatedHost>,
    on: Rc<dyn Host>,
    tasks: Option<Pin<Box<LocalSet>>>,
    woken: Arc<Woken>,
    pub(super) is_stopped: bool,
    pub(super) is_done: Rc<Cell<bool>>,
}

#[derive(Debug, Default)]
struct Woken(AtomicBool);

impl Wake for Woken {
    fn wake(self: Arc<Self>) {
        self.0.store(true, Ordering::Relaxed);
    }
}

impl ClientProcess {
    /// Starts the process of this client.
    pub(super) fn start(
        scenario: &Scenario,
        index: usize,
        wires: &Rc<RefCell<Wires>>,
        claims: &Rc<RefCell<Claims>>,
    ) -> Self {
        let plan = &scenario.clients[index];
        let host = SimulatedHost::new(index, scenario.seed, plan.drift_ppm, wires);
        let on: Rc<dyn Host> = Rc::<SimulatedHost>::clone(&host);
        let address: Vec<_> =
            (1..=scenario.servers).map(|port| format!("redis://server:{port}")).collect();
        let tasks = LocalSet::new();
        let is_done = Rc::new(Cell::new(false));
        simulation::enter(&on, || {
            let (client, engine) = simulation::client(&address.join(",")).expect("an address");
            let program =
                ClientProgram { index, client, wires: Rc::clone(wires), claims: Rc::clone(claims) };
            tasks.spawn_local(engine);
            let plan = plan.clone();
            let done = Rc::clone(&is_done);
            tasks.spawn_local(async move {
                Rc::new(program).run(plan).await;
                done.set(true);
            });
        });
        let woken = Arc::new(Woken(AtomicBool::new(true)));
        Self { host, on, tasks: Some(Box::pin(tasks)), woken, is_stopped: false, is_done }
    }

    /// Whether the process is neither stopped nor dead.
    pub(super) fn runs(&self) -> bool {
        self.tasks.is_some() && !self.is_stopped
    }

    pub(super) fn is_alive(&self) -> bool {
        self.tasks.is_some()
    }

    /// Kills the process, so that none of its code runs any longer.
    pub(super) fn kill(&mut self) {
        let tasks = self.tasks.take();
        simulation::enter(&self.on, || drop(tasks));
    }

    /// Runs code in the context of the process.
    pub(super) fn enter<T>(&self, code: impl FnOnce() -> T) -> T {
        simulation::enter(&self.on, code)
    }

    /// Whether the program has finished, or was killed.
    pub(super) fn is_over(&self) -> bool {
        self.tasks.is_none() || self.is_done.get()
    }

    /// Whether one of its tasks was woken.
    pub(super) fn is_ready(&self) -> bool {
        self.runs() && self.woken.0.load(Ordering::Relaxed)
    }

    /// Runs its tasks until none has anything to do at this time.
    pub(super) fn poll(&mut self) {
        self.woken.0.store(false, Ordering::Relaxed);
        let waker = Waker::from(Arc::clone(&self.woken));
        let Some(tasks) = &mut self.tasks else { return };
        simulation::enter(&self.on, || {
            if tasks.as_mut().poll(&mut Context::from_waker(&waker)) == Poll::Ready(()) {
                self.is_done.set(true);
            }
        });
    }
}

impl Drop for ClientProcess {
    fn drop(&mut self) {
        self.kill();
    }
}
