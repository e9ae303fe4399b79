//! Runs the topology `View`: carries out its actions, and feeds it the answers and the time.

use std::{cell::RefCell, rc::Rc};

use tenure_core::{replicas::Witness, topology::HostPort};
use tokio::sync::Notify;

use super::{
    connections::Connections,
    findings::Findings,
    questions::Asker,
    view::{Action, Finding, Proof, View},
};
use crate::{
    clock::{self, Timers},
    node::InUseCount,
    runtime::task,
};

pub(super) struct Driver {
    view: RefCell<View>,
    /// Wakes the task after the node has told the view something.
    changed: Notify,
}

impl Driver {
    /// Starts the task, which runs for as long as the engine does.
    pub(super) fn start(
        view: View,
        asker: Asker,
        timers: &Rc<Timers>,
        in_use: &InUseCount,
        findings: &Rc<Findings>,
    ) -> Rc<Self> {
        let driver = Rc::new(Self { view: RefCell::new(view), changed: Notify::new() });
        let connections = Connections::new(asker);
        let timers = Rc::clone(timers);
        task::spawn(Rc::clone(&driver).run(
            connections,
            timers,
            in_use.clone(),
            Rc::clone(findings),
        ));
        driver
    }

    async fn run(
        self: Rc<Self>,
        mut connections: Connections,
        timers: Rc<Timers>,
        in_use: InUseCount,
        findings: Rc<Findings>,
    ) {
        loop {
            let actions = self.view.borrow_mut().advance(clock::now(), in_use.is_in_use());
            for action in actions {
                match action {
                    Action::Ask(source, ask) => connections.ask(source, ask),
                    Action::Close(source) => connections.close(&source),
                    Action::Report(finding) => findings.add(finding),
                }
            }
            let deadline = self.view.borrow().next_deadline();
            tokio::select! {
                biased;
                // Check this first, so that the view's new actions run before any event is handled.
                // The view may have closed a connection that has an event ready.
                () = self.changed.notified() => {}
                (source, event) = connections.next_event() => {
                    self.view.borrow_mut().handle(clock::now(), &source, event);
                }
                () = timers.sleep_until(deadline) => {}
            }
        }
    }

    /// Records a request, and returns whether it may be routed by the latest known topology.
    pub(super) fn admit_request(&self) -> bool {
        let mut view = self.view.borrow_mut();
        if view.note_request(clock::now()) {
            self.changed.notify_one();
        }
        !view.holds_requests()
    }

    pub(super) fn refresh(&self) {
        self.view.borrow_mut().refresh();
        self.changed.notify_one();
    }

    pub(super) fn read_again(&self) {
        self.view.borrow_mut().read_again();
        self.changed.notify_one();
    }

    pub(super) fn latest(&self) -> Option<Finding> {
        self.view.borrow().latest().cloned()
    }

    pub(super) fn witness_of(&self, primary: &HostPort) -> Witness {
        self.view.borrow().witness_of(clock::now(), primary)
    }

    pub(super) fn required_proof(&self, server: Option<&HostPort>) -> Option<Proof> {
        self.view.borrow().required_proof(server)
    }
}
