//! The user's code panics on the engine's thread. The engine survives that in a subscriber. If it
//! ends, as after a panic in a waker, no call may wait forever, and no holder may believe in a lease
//! that nobody renews.

use std::{
    pin::{Pin, pin},
    sync::{
        Arc,
        atomic::{AtomicUsize, Ordering},
        mpsc,
    },
    task::{Context, Wake, Waker},
};

use tenure::{
    LockOptions, LossReason,
    blocking::Client,
    error::{AcquireError, ExtendError, ReleaseError},
    job::Period,
};
use tenure_testkit::unique_key;
use tracing::{Event, Level, Metadata, Subscriber, span};

use crate::{
    LONG,
    program::{self, Program},
    secs,
    servers::{any, connect},
};

#[test]
fn a_panic_in_the_engine_ends_every_call_and_every_lease() {
    for at in ["acquired", "lost"] {
        let key = unique_key("panic");
        let settings = [("SERVER", &*any().url()), ("KEY", &*key), ("AT", at)];
        let mut program = Program::start("panic in the engine", &settings);
        if at == "lost" {
            assert_eq!(program.receive(), "held");
            assert_eq!(any().cmd(&["DEL", &key]).int(), 1);
        }
        assert_eq!(program.receive(), "all calls ended");
        program.end_well();
    }
}

pub(super) fn panic_in_the_engine() {
    let key = program::setting("KEY");
    let polled = tenure::Client::connect(&program::setting("SERVER")).unwrap();
    let lock = polled.lock(&key).ttl(LONG);
    let client = Client::from(polled);
    match program::setting("AT").as_str() {
        "acquired" => at_a_grant(&lock, &key),
        _ => after_a_loss(&client, &lock, &key),
    }
    assert!(matches!(client.lock(&key).try_acquire(), Err(AcquireError::EngineStopped { .. })));
    assert!(client.lock(&key).inspect().is_err());
    client.close().unwrap();
    program::print_line("all calls ended");
}

fn at_a_grant(lock: &tenure::Lock, key: &str) {
    let other = connect(&program::setting("SERVER")).lock(key).acquire().unwrap();
    let mut acquiring = pin!(lock.acquire());
    let woken = poll_with_faulty_waker(acquiring.as_mut());
    other.release().unwrap();
    woken.recv().unwrap();
    let guard = smol::block_on(acquiring).unwrap();
    assert_eq!(smol::block_on(guard.lost()), LossReason::EngineStopped);
}

fn after_a_loss(client: &Client, lock: &tenure::Lock, key: &str) {
    let stolen = smol::block_on(lock.acquire()).unwrap();
    let mut loss = pin!(stolen.lost());
    drop(poll_with_faulty_waker(loss.as_mut()));
    let guard = client
        .lock(format!("{key}-other"))
        .with_options(LockOptions::new().ttl(LONG))
        .acquire()
        .unwrap();
    let lease = guard.lease();
    std::thread::scope(|scope| {
        let waiter = scope.spawn(|| client.lock(guard.key().as_bytes()).acquire());
        let lost = scope.spawn(|| guard.lost());
        program::print_line("held");
        assert_eq!(lost.join().unwrap(), LossReason::EngineStopped);
        assert!(matches!(waiter.join().unwrap(), Err(AcquireError::EngineStopped { .. })));
    });
    // The panic happened while this loss was announced.
    assert!(stolen.ensure_held().is_err());
    _ = smol::block_on(loss);
    assert_eq!((guard.valid_for(), lease.valid_for()), (None, None));
    assert_eq!(lease.ensure_held().map_err(|loss| loss.reason), Err(LossReason::EngineStopped));
    assert!(matches!(guard.extend(secs(2)), Err(ExtendError::EngineStopped { .. })));
    assert!(matches!(guard.release(), Err(ReleaseError::EngineStopped { .. })));
}

/// Polls a future once, with a waker that panics on the engine's thread. The receiver learns of that.
fn poll_with_faulty_waker(future: Pin<&mut impl Future>) -> mpsc::Receiver<()> {
    struct FaultyWaker(mpsc::Sender<()>);

    impl Wake for FaultyWaker {
        fn wake(self: Arc<Self>) {
            _ = self.0.send(());
            panic!("a fault of the user's executor");
        }
    }

    let (wake, woken) = mpsc::channel();
    let waker = Waker::from(Arc::new(FaultyWaker(wake)));
    assert!(future.poll(&mut Context::from_waker(&waker)).is_pending());
    woken
}

#[test]
fn a_subscriber_that_panics_ends_no_lease_and_no_loop() {
    let settings = [("SERVER", &*any().url()), ("KEY", &*unique_key("panic"))];
    let mut program = Program::start("panic in a subscriber", &settings);
    assert_eq!(program.receive(), "both runs succeeded");
    program.end_well();
}

pub(super) fn panic_in_a_subscriber() {
    tracing::subscriber::set_global_default(FaultySubscriber).unwrap();
    let lock = connect(&program::setting("SERVER")).lock(program::setting("KEY"));
    let mut runs = lock.scheduled_runs(&Period::every(secs(1))).unwrap();
    // The engine logs each grant, and this thread warns of the run that has no result.
    drop(runs.next().unwrap().unwrap());
    for _ in 0..2 {
        runs.next().unwrap().unwrap().succeed().unwrap();
    }
    assert!(WARNINGS.load(Ordering::Relaxed) > 0);
    program::print_line("both runs succeeded");
}

/// How many warnings `FaultySubscriber` has got.
static WARNINGS: AtomicUsize = AtomicUsize::new(0);

/// A subscriber that panics at every event.
struct FaultySubscriber;

impl Subscriber for FaultySubscriber {
    fn enabled(&self, metadata: &Metadata<'_>) -> bool {
        metadata.target().starts_with("tenure")
    }

    fn event(&self, event: &Event<'_>) {
        WARNINGS.fetch_add((*event.metadata().level() == Level::WARN).into(), Ordering::Relaxed);
        panic!("a fault of the user's subscriber");
    }

    fn new_span(&self, _: &span::Attributes<'_>) -> span::Id {
        span::Id::from_u64(1)
    }

    fn record(&self, _: &span::Id, _: &span::Record<'_>) {}
    fn record_follows_from(&self, _: &span::Id, _: &span::Id) {}
    fn enter(&self, _: &span::Id) {}
    fn exit(&self, _: &span::Id) {}
}
