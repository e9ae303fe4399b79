//! Tells the host that a call can make progress, without waiting for the host.

use std::{
    fmt,
    io::Write,
    mem,
    sync::{Arc, Mutex},
    task::{Wake, Waker},
};

use super::process::locked;

/// Writes a byte to a socket, at whose other end the host waits in its own way.
pub(crate) struct Bell(Mutex<Rings>);

struct Rings {
    /// It must not block.
    socket: Box<dyn Write + Send>,
    /// The numbers of the calls that were woken.
    calls: Vec<u64>,
}

impl Bell {
    pub(crate) fn new(socket: impl Write + Send + 'static) -> Arc<Self> {
        Arc::new(Self(Mutex::new(Rings { socket: Box::new(socket), calls: Vec::new() })))
    }

    /// The waker of a call. It needs a number if several calls share the bell.
    pub(crate) fn waker(self: &Arc<Self>, call: Option<u64>) -> Waker {
        Waker::from(Arc::new(BellPull { bell: Arc::clone(self), call }))
    }

    /// The numbers of the calls that were woken since the last time.
    pub(crate) fn take_woken(&self) -> Vec<u64> {
        mem::take(&mut locked(&self.0).calls)
    }

    pub(super) fn ring(&self, call: Option<u64>) {
        let mut rings = locked(&self.0);
        rings.calls.extend(call);
        // If the socket is full, it is readable already. If it is closed, nobody waits.
        _ = rings.socket.write(&[0]);
    }
}

impl fmt::Debug for Bell {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Bell")
    }
}

struct BellPull {
    bell: Arc<Bell>,
    call: Option<u64>,
}

impl Wake for BellPull {
    fn wake(self: Arc<Self>) {
        self.bell.ring(self.call);
    }
}
