//! The state of one JavaScript thread. It lets engines wake the thread's event loop, and releases
//! the thread's leases when the thread ends.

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

/// How long a JavaScript thread that is ending waits for its locks to be released. A working server
/// answers much sooner.
const RELEASE_TIMEOUT: Duration = Duration::from_millis(1_500);

/// The JavaScript callback through which the engines wake the event loop. It is weak: it keeps the
/// process alive only while `keep_alive` asks for that.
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
        // Release the thread's leases in a cleanup hook. A terminated worker runs no more
        // JavaScript, but it does run such hooks.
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
        // Node.js frees the callback when the thread ends, and no engine may call it afterwards. So
        // close the bell in a cleanup hook. Hooks run in reverse order, so ours runs before that of
        // Node.js.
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

/// Releases the leases of a JavaScript thread that is ending, and waits up to `RELEASE_TIMEOUT`. It
/// skips the wait while an earlier shutdown is still running: an exit stops the workers one by one,
/// so in an outage their waits would add up. `at_exit` waits for the unfinished shutdowns.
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
        // Install the global subscriber. Without one, an event from a client that has no subscriber
        // can make `tracing` disable that event for all clients.
        Log::global();
        bridge::metrics::start();
        #[expect(unsafe_code, reason = "only C's handlers run after all `exit` listeners")]
        // SAFETY: `at_exit` calls nothing of Node.js, and the addon is never unloaded. If the
        // registration fails for lack of room, keys that are held at the exit expire with their
        // TTL.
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
