//! The interface through which a simulation replaces an engine's operating system.

use std::{
    cell::RefCell,
    fmt, io,
    pin::Pin,
    rc::Rc,
    task::{Context, Poll},
};

use tenure_core::Timestamp;
use tokio::io::ReadBuf;

/// What an engine needs from the operating system.
pub trait Host {
    /// The host's name, which is the default label of its holders.
    fn name(&self) -> &str;

    /// The lease clock.
    fn now(&self) -> Timestamp;

    /// The wall clock, in microseconds since the epoch.
    fn wall_us(&self) -> u64;

    /// The next random bits.
    fn random(&self) -> u128;

    /// Sets the alarm to this time, replacing any earlier one.
    fn set_alarm(&self, at: Timestamp);

    /// Whether the alarm has fired since the last time.
    fn poll_alarm(&self, cx: &mut Context<'_>) -> Poll<()>;

    /// Connects to a server.
    fn connect(&self, host: &str, port: u16) -> Connecting;

    /// Runs a new engine, where a real host would start a thread.
    fn spawn(&self, engine: Running);
}

/// A pending connection.
pub type Connecting = Pin<Box<dyn Future<Output = io::Result<Box<dyn Socket>>>>>;

/// A connected socket.
pub trait Socket: fmt::Debug {
    /// Like `AsyncRead::poll_read`.
    fn poll_read(&mut self, cx: &mut Context<'_>, buffer: &mut ReadBuf<'_>)
    -> Poll<io::Result<()>>;

    /// Like `AsyncWrite::poll_write`.
    fn poll_write(&mut self, cx: &mut Context<'_>, bytes: &[u8]) -> Poll<io::Result<usize>>;

    /// Closes the socket at once, and discards unsent data.
    fn abort(self: Box<Self>);
}

thread_local! {
    static CURRENT: RefCell<Option<Rc<dyn Host>>> = const { RefCell::new(None) };
}

/// Makes tenure's code on this thread use `host` instead of the operating system, until the
/// returned guard is dropped.
pub fn enter(host: Rc<dyn Host>) -> Entered {
    Entered(CURRENT.replace(Some(host)))
}

/// The simulated host that `enter` has set for this thread, if any.
pub(crate) fn current() -> Option<Rc<dyn Host>> {
    CURRENT.with_borrow(Clone::clone)
}

/// Restores the thread's earlier host when it is dropped.
#[must_use = "the host is left at once"]
pub struct Entered(Option<Rc<dyn Host>>);

impl fmt::Debug for Entered {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Entered").finish_non_exhaustive()
    }
}

impl Drop for Entered {
    fn drop(&mut self) {
        CURRENT.set(self.0.take());
    }
}

/// An engine's main loop as a future, which a simulated host polls in place of starting a thread.
pub type Running = Pin<Box<dyn Future<Output = ()>>>;
