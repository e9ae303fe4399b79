//! One JavaScript thread: how the engines wake its event loop, and what its end releases.

use std::{
    mem,
    sync::{Arc, Mutex, Once, Weak, mpsc},
    task::Waker,
    thread::{self, JoinHandle},
    time::Duration,
};

use napi::{
    CleanupEnvHook, Env, Status,
    bindgen_prelude::Function,
    threadsafe_function::{ThreadsafeFunction, ThreadsafeFunctionCallMode},
};
use napi_derive::napi;
use tenure_bridge::{self as bridge, Bell, Log, locked};

/// The hosts of all JavaScript threads, which `at_exit` shuts down.
static HOSTS: Mutex<Vec<Weak<bridge::Host>>> = Mutex::new(Vec::new());

/// The shutdown threads that were still running when their JavaScript thread ended. `at_exit` joins
/// them.
static SLOW_SHUTDOWNS: Mutex<Vec<JoinHandle<()>>> = Mutex::new(Vec::new());

/// How long the end of a thread waits for its releases. A server that works answers much sooner.
const RELEASE_TIMEOUT: Duration = Duration::from_millis(1_500);

/// The JavaScript callback through which the engines wake the event loop. It is weak, so it keeps
/// the process alive only on request.
type OnRing = ThreadsafeFunction<(), (), (), Status, false, true>;

/// The callback, shared with the engines' threads; `None` while the bell is closed.
type SharedOnRing = Arc<Mutex<Option<OnRing>>>;

#[napi]
pub struct Host {
    pub(crate) clients: Arc<bridge::Host>,
    bell: Arc<Bell>,
    on_ring: SharedOnRing,
    /// The cleanup hook that closes the bell when the thread ends.
    closing: Option<CleanupEnvHook<SharedOnRing>>,
}

#[napi]
impl Host {
    #[napi(constructor)]
    pub fn new(env: Env) -> napi::Result<Self> {
        prepare_process();
        let clients = Arc::<bridge::Host>::default();
        let mut hosts = locked(&HOSTS);
        hosts.retain(|host| host.strong_count() > 0);
        hosts.push(Arc::downgrade(&clients));
        // A terminated worker runs no JavaScript any longer, but it does run these hooks.
        env.add_env_cleanup_hook(Arc::clone(&clients), |clients| end_thread(&clients))?;
        let on_ring = SharedOnRing::default();
        let shared = Arc::clone(&on_ring);
        let bell = Bell::once_per_batch(move || {
            if let Some(on_ring) = &*locked(&shared) {
                on_ring.call((), ThreadsafeFunctionCallMode::NonBlocking);
            }
        });
        Ok(Self { clients, bell, on_ring, closing: None })
    }

    #[napi]
    pub fn open_bell(&mut self, env: Env, on_ring: Function<'_, (), ()>) -> napi::Result<()> {
        let builder = on_ring.build_threadsafe_function::<()>();
        *locked(&self.on_ring) = Some(builder.callee_handled::<false>().weak::<true>().build()?);
        // Node.js frees the function at the thread's end, after which no engine may call it. Hooks
        // run in reverse order, so this one comes first.
        let on_ring = Arc::clone(&self.on_ring);
        self.closing = Some(env.add_env_cleanup_hook(on_ring, |on_ring| close(&on_ring))?);
        // Discard the calls that were woken while the bell was closed. They would suppress the next
        // ring.
        self.bell.take_woken();
        Ok(())
    }

    #[napi]
    pub fn close_bell(&mut self, env: Env) -> napi::Result<()> {
        close(&self.on_ring);
        self.closing.take().map_or(Ok(()), |hook| env.remove_env_cleanup_hook(hook))
    }

    #[napi]
    pub fn keep_alive(&self, env: Env, is_alive: bool) -> napi::Result<()> {
        #[expect(deprecated, reason = "the replacement cannot change an existing function")]
        match &mut *locked(&self.on_ring) {
            Some(on_ring) if is_alive => on_ring.refer(&env),
            Some(on_ring) => on_ring.unref(&env),
            None => Ok(()),
        }
    }

    #[napi]
    pub fn take_woken(&self) -> Vec<f64> {
        self.bell.take_woken().into_iter().map(|number| number as f64).collect()
    }
}

impl Host {
    pub(crate) fn waker(&self, number: u32) -> Waker {
        self.bell.waker(Some(number.into()))
    }
}

/// Releases the leases of a thread. An exit stops the workers one after another, so in an outage only
/// the first of them waits, and the process waits for all at once.
fn end_thread(clients: &Arc<bridge::Host>) {
    let (running, ended) = mpsc::channel::<()>();
    let own = Arc::clone(clients);
    let shutdown = thread::Builder::new().name("tenure-end".into()).spawn(move || {
        bridge::Host::shut_down([&*own]);
        drop(running);
    });
    let Ok(shutdown) = shutdown else { return bridge::Host::shut_down([&**clients]) };
    let is_outage = locked(&SLOW_SHUTDOWNS).iter().any(|earlier| !earlier.is_finished());
    if !is_outage {
        _ = ended.recv_timeout(RELEASE_TIMEOUT);
    }
    if ended.try_recv() == Err(mpsc::TryRecvError::Empty) {
        let mut slow = locked(&SLOW_SHUTDOWNS);
        slow.retain(|earlier| !earlier.is_finished());
        slow.push(shutdown);
    }
}

fn close(on_ring: &SharedOnRing) {
    locked(on_ring).take();
}

/// Sets up logging, metrics and the exit handler, once per process, whichever thread loads the
/// addon first.
pub(crate) fn prepare_process() {
    static ONCE: Once = Once::new();
    ONCE.call_once(|| {
        // Without a global subscriber, `tracing` may disable an event for all clients, once a
        // client without a subscriber has emitted that event.
        Log::global();
        bridge::metrics::start();
        #[expect(unsafe_code, reason = "only C's handlers run after all `exit` listeners")]
        // SAFETY: the function calls nothing of Node.js, and the addon is never unloaded. If there
        // is no room for it, keys that are held at the exit end with their TTL.
        unsafe {
            libc::atexit(at_exit);
        }
    });
}

/// Shuts down the clients of all threads at the process's exit. This is needed since `process.exit`
/// and uncaught errors run no cleanup hook of the main thread.
extern "C" fn at_exit() {
    let hosts: Vec<_> = locked(&HOSTS).iter().filter_map(Weak::upgrade).collect();
    bridge::Host::shut_down(hosts.iter().map(Arc::as_ref));
    let slow = mem::take(&mut *locked(&SLOW_SHUTDOWNS));
    for shutdown in slow {
        // A panic in that thread has been reported already.
        _ = shutdown.join();
    }
}
