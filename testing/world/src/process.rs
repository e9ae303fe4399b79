//! A client's process: an engine and the tasks that call it, on a host of their own.

use std::{
    cell::{Cell, RefCell},
    fmt, panic,
    pin::Pin,
    rc::Rc,
    sync::{
        Arc, Once,
        atomic::{AtomicBool, Ordering},
    },
    task::{Context, Wake, Waker},
};

use tenure::simulation::{self, Host};
use tokio::task::LocalSet;

use crate::host::SimulatedHost;

pub(crate) struct Process {
    pub(crate) host: Rc<SimulatedHost>,
    /// `None` once the process is dead.
    tasks: RefCell<Option<Pin<Box<LocalSet>>>>,
    is_alive: Cell<bool>,
    woken: Arc<Woken>,
    pub(crate) is_stopped: Cell<bool>,
}

/// Records that a future can make progress.
#[derive(Debug, Default)]
pub(crate) struct Woken(AtomicBool);

impl Woken {
    pub(crate) fn is_set(&self) -> bool {
        self.0.load(Ordering::Relaxed)
    }

    /// Forgets earlier wake-ups, and returns the waker for the next poll.
    pub(crate) fn reset(self: &Arc<Self>) -> Waker {
        self.0.store(false, Ordering::Relaxed);
        Waker::from(Arc::clone(self))
    }
}

impl Wake for Woken {
    fn wake(self: Arc<Self>) {
        self.0.store(true, Ordering::Relaxed);
    }
}

impl Process {
    pub(crate) fn new(host: SimulatedHost) -> Self {
        count_panics();
        Self {
            host: Rc::new(host),
            tasks: RefCell::new(Some(Box::pin(LocalSet::new()))),
            is_alive: Cell::new(true),
            woken: Arc::default(),
            is_stopped: Cell::new(false),
        }
    }

    pub(crate) const fn is_alive(&self) -> bool {
        self.is_alive.get()
    }

    /// Whether the process is neither stopped, paused nor dead.
    pub(crate) fn runs(&self) -> bool {
        self.is_alive() && !self.is_stopped.get() && !self.host.is_paused()
    }

    /// Lets the library use this process's host, until the result is dropped.
    pub(crate) fn enter(&self) -> simulation::Entered {
        simulation::enter(Rc::clone(&self.host) as Rc<dyn Host>)
    }

    pub(crate) fn spawn(&self, task: impl Future<Output = ()> + 'static) {
        self.host.spawned.borrow_mut().push(Box::pin(task));
    }

    /// Whether one of its tasks can make progress.
    pub(crate) fn is_ready(&self) -> bool {
        self.runs() && (self.woken.is_set() || !self.host.spawned.borrow().is_empty())
    }

    /// Runs its tasks for a while, without letting time pass.
    pub(crate) fn poll(&self) {
        let waker = self.woken.reset();
        let _host = self.enter();
        let mut tasks = self.tasks.borrow_mut();
        let Some(tasks) = &mut *tasks else { return };
        for task in self.host.spawned.take() {
            tasks.spawn_local(task);
        }
        let panics = PANICS.get();
        _ = tasks.as_mut().poll(&mut Context::from_waker(&waker));
        assert!(PANICS.get() == panics, "a task or the engine of {} has panicked", self.host.name);
    }

    /// Ends the process at once: nothing that it has queued is sent.
    pub(crate) fn kill(&self) {
        self.is_alive.set(false);
        let _host = self.enter();
        drop(self.tasks.take());
        drop(self.host.spawned.take());
    }
}

impl fmt::Debug for Process {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "Process({})", self.host.name)
    }
}

thread_local! {
    static PANICS: Cell<u64> = const { Cell::new(0) };
}

/// tokio catches the panic of a task, so a scenario would go on as if nothing had happened.
fn count_panics() {
    static ONCE: Once = Once::new();
    ONCE.call_once(|| {
        let report = panic::take_hook();
        panic::set_hook(Box::new(move |info| {
            PANICS.set(PANICS.get() + 1);
            report(info);
        }));
    });
}
