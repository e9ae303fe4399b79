//! One process of an instance: the loop of the manual, in a caller that can be blocked.

use std::{
    cell::{Cell, RefCell},
    future::poll_fn,
    pin::pin,
    rc::Rc,
    task::Poll,
    time::{Duration, SystemTime},
};

use tenure::job::PeriodRun;
use tokio::sync::Notify;

use super::{
    history::{History, LoopError, NEVER, Process, Run},
    plan::LoopPlan,
};
use crate::{Client, World, now, sleep, time::EPOCH_US};

/// The key of the job's lock.
pub(super) const KEY: &str = "job";

pub(super) struct Instance {
    pub(super) client: Client,
    /// An index into [`History::processes`].
    pub(super) process: usize,
    pub(super) blocked_until: Cell<Duration>,
    pub(super) stopping: Notify,
    plan: LoopPlan,
    history: Rc<RefCell<History>>,
}

impl Instance {
    pub(super) fn start(
        world: &World,
        url: &str,
        plan: &LoopPlan,
        history: &Rc<RefCell<History>>,
    ) -> Rc<Self> {
        let processes = &mut history.borrow_mut().processes;
        let process = processes.len();
        let name = format!("instance{process}");
        let instance = Rc::new(Self {
            client: world.client(&name, url),
            process,
            blocked_until: Cell::default(),
            stopping: Notify::new(),
            plan: plan.clone(),
            history: Rc::clone(history),
        });
        processes.push(Process { name, began: world.now(), faults: Vec::new() });
        let this = Rc::clone(&instance);
        instance.client.start(async move { this.unless_blocked(Box::pin(this.serve())).await });
        instance
    }

    /// Polls a future, except while the caller is blocked.
    async fn unless_blocked(&self, future: impl Future<Output = ()>) {
        let mut future = pin!(future);
        loop {
            let has_ended = poll_fn(|cx| {
                if now() < self.blocked_until.get() {
                    return Poll::Ready(false);
                }
                future.as_mut().poll(cx).map(|()| true)
            });
            if has_ended.await {
                return;
            }
            sleep(self.blocked_until.get() - now()).await;
        }
    }

    async fn serve(&self) {
        let mut lock = self.client.lock(KEY).ttl(self.plan.ttl);
        if let Some(max_hold) = self.plan.max_hold {
            lock = lock.max_hold(max_hold);
        }
        let mut runs = lock.scheduled_runs(&self.plan.period()).expect("a valid job");
        while let Some(next) = tokio::select! {
            biased;
            () = self.stopping.notified() => None,
            next = runs.next() => next,
        } {
            match next {
                Ok(run) => self.work(run).await,
                Err(error) => self.report(error.to_string()),
            }
        }
        drop(runs);
        // A release that stays unanswered leaves its key for a TTL, which the history shows.
        _ = self.client.shutdown().await;
    }

    async fn work(&self, run: PeriodRun) {
        let epoch = SystemTime::UNIX_EPOCH + Duration::from_micros(EPOCH_US);
        let scheduled = run.scheduled().expect("a scheduled time");
        let scheduled = scheduled.duration_since(epoch).expect("a time of this world");
        let index = self.history.borrow().runs.len();
        let begun = Run {
            process: self.process,
            scheduled,
            attempt: run.attempt(),
            span: now()..NEVER,
            succeeded: None,
        };
        self.history.borrow_mut().runs.push(begun);

        let work = self.plan.work_at(scheduled);
        sleep(work.takes).await;

        // The rules judge by the later runs whether the result has reached the servers.
        if run.attempt() > work.failures && run.guard().valid_for().is_some() {
            self.history.borrow_mut().runs[index].succeeded = Some(now());
            _ = run.succeed().await;
        } else {
            _ = run.fail(None).await;
        }
        self.history.borrow_mut().runs[index].span.end = now();
    }

    fn report(&self, text: String) {
        let error = LoopError { process: self.process, at: now(), text };
        self.history.borrow_mut().errors.push(error);
    }
}
