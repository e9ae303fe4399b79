//! Futures in a world: tasks that run beside the scenario, sleeps, and cancellations.

use std::{
    cell::{Cell, RefCell},
    fmt,
    future::poll_fn,
    pin::{Pin, pin},
    rc::Rc,
    sync::{
        Arc, Mutex,
        atomic::{AtomicBool, Ordering},
    },
    task::{Context, Poll, Wake, Waker},
    time::Duration,
};

use crate::{World, network::Event, process::Process, time::nanos, world};

/// A future that runs beside the scenario. Await it, or pass it to
/// [`World::finish`], for its output. If it is dropped, the future runs on.
pub struct Task<T>(Rc<TaskState<T>>);

struct TaskState<T> {
    /// `None` once it has finished or was cancelled.
    future: RefCell<Option<Pin<Box<dyn Future<Output = T>>>>>,
    output: RefCell<Option<T>>,
    finished_at: Cell<Option<Duration>>,
    joiner: Cell<Option<Waker>>,
}

/// Owns the future for its process, so that a kill drops it.
struct Runner<T>(Rc<TaskState<T>>);

impl World {
    /// Runs a future beside the scenario, from the next moment in which time passes.
    pub fn start<T: 'static>(&self, future: impl Future<Output = T> + 'static) -> Task<T> {
        Task::spawn(&self.state.scenario(), future)
    }
}

impl<T: 'static> Task<T> {
    pub(crate) fn spawn(process: &Process, future: impl Future<Output = T> + 'static) -> Self {
        let state = Rc::new(TaskState {
            future: RefCell::new(Some(Box::pin(future))),
            output: RefCell::new(None),
            finished_at: Cell::new(None),
            joiner: Cell::new(None),
        });
        process.spawn(Runner(Rc::clone(&state)));
        Self(state)
    }

    /// Whether the future has returned.
    #[must_use]
    pub fn is_finished(&self) -> bool {
        self.finished_at().is_some()
    }

    /// When the future returned, by [`World::now`].
    #[must_use]
    pub fn finished_at(&self) -> Option<Duration> {
        self.0.finished_at.get()
    }

    /// Drops the future where it is, or its output if it has returned.
    pub fn cancel(self) {
        drop(self.0.future.take());
        drop(self.0.output.take());
    }
}

impl<T> Future for Runner<T> {
    type Output = ();

    fn poll(self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<()> {
        let output = match &mut *self.0.future.borrow_mut() {
            Some(future) => std::task::ready!(future.as_mut().poll(cx)),
            None => return Poll::Ready(()),
        };
        self.0.output.replace(Some(output));
        self.0.finished_at.set(Some(now()));
        if let Some(joiner) = self.0.joiner.take() {
            joiner.wake();
        }
        Poll::Ready(())
    }
}

impl<T> Drop for Runner<T> {
    fn drop(&mut self) {
        drop(self.0.future.take());
    }
}

impl<T> Future for Task<T> {
    type Output = T;

    fn poll(self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<T> {
        self.0.joiner.set(Some(cx.waker().clone()));
        self.0.output.take().map_or(Poll::Pending, Poll::Ready)
    }
}

impl<T> fmt::Debug for Task<T> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Task").field("finished_at", &self.0.finished_at.get()).finish()
    }
}

/// The time since this thread's world began.
#[must_use]
pub fn now() -> Duration {
    Duration::from_nanos(world::current().expect("a world").clock.now())
}

/// Waits on virtual time.
pub async fn sleep(duration: Duration) {
    let until = now() + duration;
    let mut planned: Option<Waker> = None;
    poll_fn(|cx| {
        if now() >= until {
            return Poll::Ready(());
        }
        if !planned.as_ref().is_some_and(|waker| waker.will_wake(cx.waker())) {
            planned = Some(cx.waker().clone());
            let world = world::current().expect("a world");
            world.network.borrow_mut().agenda.add(nanos(until), Event::Wake(cx.waker().clone()));
        }
        Poll::Pending
    })
    .await;
}

/// Awaits a future for at most this long. `None` if it was dropped then.
pub async fn timeout<F: Future>(limit: Duration, future: F) -> Option<F::Output> {
    tokio::select! {
        biased;
        output = future => Some(output),
        () = sleep(limit) => None,
    }
}

/// Awaits a future, but drops it at one of the points where a caller can. `None` if it was dropped.
///
/// Each await that has to wait has two points: when it begins, and when its result has arrived but
/// the future has not seen it. So points 0 and 1 belong to the first await, 2 and 3 to the second,
/// and so on. Count up from 0 until the future returns, to try all of them.
pub async fn drop_at<F: Future>(point: usize, future: F) -> Option<F::Output> {
    let mut future = pin!(future);
    let relay = Arc::new(Relay { is_due: AtomicBool::new(true), caller: Mutex::new(None) });
    let waker = Waker::from(Arc::clone(&relay));
    let mut awaits = 0;
    poll_fn(|cx| {
        *relay.caller.lock().expect("one thread") = Some(cx.waker().clone());
        // A neighbour in a `select!` may have woken the task, and that is no point of this future.
        if !relay.is_due.swap(false, Ordering::Relaxed) {
            return Poll::Pending;
        }
        if point + 1 == 2 * awaits {
            return Poll::Ready(None);
        }
        if let Poll::Ready(output) = future.as_mut().poll(&mut Context::from_waker(&waker)) {
            return Poll::Ready(Some(output));
        }
        awaits += 1;
        if point + 2 == 2 * awaits { Poll::Ready(None) } else { Poll::Pending }
    })
    .await
}

/// Wakes the caller, and records that the wake-up came from the inner future.
struct Relay {
    is_due: AtomicBool,
    caller: Mutex<Option<Waker>>,
}

impl Wake for Relay {
    fn wake(self: Arc<Self>) {
        self.is_due.store(true, Ordering::Relaxed);
        if let Some(caller) = self.caller.lock().expect("one thread").take() {
            caller.wake();
        }
    }
}

/// Awaits a future, or drops it at this point; see [`drop_at`].
pub(crate) async fn unless_dropped<F: Future>(
    point: Option<usize>,
    future: F,
) -> Option<F::Output> {
    match point {
        Some(point) => drop_at(point, future).await,
        None => Some(future.await),
    }
}
