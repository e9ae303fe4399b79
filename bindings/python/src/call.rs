//! Calls, and the bells (sockets) through which the engine tells Python to poll them.

use std::{io::Write as _, sync::Arc, time::Instant};

use pyo3::prelude::*;
use tenure_bridge::{self as bridge, Value};

#[pyclass(frozen, module = "tenure._native")]
pub(crate) struct Bell(pub(crate) Arc<bridge::Bell>);

#[pymethods]
impl Bell {
    #[new]
    fn new(socket: RawSocket) -> Self {
        let socket = adopt(socket);
        // Ignore a failed write. A full socket is readable already, and nobody waits on a closed
        // one.
        Self(bridge::Bell::new(move || _ = (&socket).write(&[0])))
    }

    fn take_woken(&self) -> Vec<u64> {
        self.0.take_woken()
    }
}

#[cfg(unix)]
type RawSocket = std::os::fd::RawFd;

#[cfg(windows)]
type RawSocket = std::os::windows::io::RawSocket;

#[cfg(unix)]
#[expect(unsafe_code, reason = "Python passes a socket by its number")]
fn adopt(socket: RawSocket) -> std::os::unix::net::UnixStream {
    // SAFETY: the caller has detached the socket from its Python object.
    unsafe { std::os::fd::FromRawFd::from_raw_fd(socket) }
}

#[cfg(windows)]
#[expect(unsafe_code, reason = "Python passes a socket by its number")]
fn adopt(socket: RawSocket) -> std::net::TcpStream {
    // SAFETY: the caller has detached the socket from its Python object.
    unsafe { std::os::windows::io::FromRawSocket::from_raw_socket(socket) }
}

/// A call as Python sees it. Its methods are in `results.rs`, since a result may be an object that
/// starts further calls.
#[pyclass(frozen, module = "tenure._native")]
pub(crate) struct Call(pub(crate) bridge::Call<Value>);

impl From<bridge::Call<()>> for Call {
    fn from(call: bridge::Call<()>) -> Self {
        Self(call.converted())
    }
}

/// Times a wait, also while a test has frozen Python's clocks.
#[pyclass(frozen, module = "tenure._native")]
pub(crate) struct Stopwatch(Instant);

#[pymethods]
impl Stopwatch {
    #[new]
    fn new() -> Self {
        Self(Instant::now())
    }

    fn elapsed(&self) -> f64 {
        self.0.elapsed().as_secs_f64()
    }
}
