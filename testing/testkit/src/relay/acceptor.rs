//! A port of 127.0.0.1, and the thread that accepts its connections.

use std::io;
use std::net::{Ipv4Addr, TcpListener, TcpStream};
use std::sync::{Arc, Condvar, Mutex, MutexGuard, PoisonError};
use std::thread::{self, JoinHandle};

use rustix::net::{Shutdown, listen, shutdown};

/// Accepts connections until it is dropped.
#[derive(Debug)]
pub(crate) struct Acceptor {
    port: u16,
    shared: Arc<AcceptorShared>,
    thread: Option<JoinHandle<()>>,
}

#[derive(Debug)]
struct AcceptorShared {
    listener: TcpListener,
    state: Mutex<AcceptorState>,
    changed: Condvar,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum AcceptorState {
    Listening,
    Refusing,
    Closed,
}

impl Acceptor {
    /// Calls `open` with each new connection, in the order of their arrival.
    pub(crate) fn start(open: impl FnMut(TcpStream) + Send + 'static) -> Self {
        let (port, listener) = bind();
        let state = Mutex::new(AcceptorState::Listening);
        let shared = Arc::new(AcceptorShared { listener, state, changed: Condvar::new() });
        let for_thread = Arc::clone(&shared);
        let thread = thread::spawn(move || for_thread.accept_all(open));
        Self { port, shared, thread: Some(thread) }
    }

    pub(crate) fn port(&self) -> u16 {
        self.port
    }

    /// Refuses new connections. The port stays reserved.
    pub(crate) fn refuse(&self) {
        self.shared.change_to(AcceptorState::Refusing);
    }

    /// Accepts connections again, if it has refused them.
    pub(crate) fn resume(&self) {
        self.shared.change_to(AcceptorState::Listening);
    }

    /// Returns after the last call of `open`.
    pub(crate) fn close(&mut self) {
        self.shared.change_to(AcceptorState::Closed);
        if let Some(thread) = self.thread.take() {
            // The test has noticed a panic in the thread as refused connections.
            drop(thread.join());
        }
    }
}

impl Drop for Acceptor {
    fn drop(&mut self) {
        self.close();
    }
}

impl AcceptorShared {
    fn lock(&self) -> MutexGuard<'_, AcceptorState> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn change_to(&self, next: AcceptorState) {
        let mut state = self.lock();
        let was_listening = *state == AcceptorState::Listening;
        let listens = next == AcceptorState::Listening;
        if was_listening && !listens {
            // This also wakes up the accepting thread. A socket that stops listening stays bound.
            shutdown(&self.listener, Shutdown::Read).ok();
        }
        if listens && !was_listening {
            listen(&self.listener, BACKLOG).expect("listen again at a port that is ours");
        }
        *state = next;
        self.changed.notify_all();
        if was_listening && next == AcceptorState::Closed {
            // On macOS, only a connection wakes up the thread.
            drop(self.listener.local_addr().and_then(TcpStream::connect));
        }
    }

    fn accept_all(&self, mut open: impl FnMut(TcpStream)) {
        while self.wait_until_listening() {
            // Fails if the socket has stopped listening. The state then says when to continue.
            if let Ok((client, _)) = self.listener.accept() {
                // Otherwise the kernel would delay small replies.
                drop(client.set_nodelay(true));
                open(client);
            }
        }
    }

    /// Returns `false` if the acceptor is closed.
    fn wait_until_listening(&self) -> bool {
        let state = self.changed.wait_while(self.lock(), |state| *state == AcceptorState::Refusing);
        *state.unwrap_or_else(PoisonError::into_inner) == AcceptorState::Listening
    }
}

/// Binds a port by its number. Only then does the kernel keep it bound while we do not listen, and
/// give it to no process that asks for any free port.
fn bind() -> (u16, TcpListener) {
    for _ in 0..PORTS_TO_TRY {
        let any = TcpListener::bind((Ipv4Addr::LOCALHOST, 0)).expect("find a free port");
        let port = any.local_addr().expect("the address of a listener").port();
        drop(any);
        match TcpListener::bind((Ipv4Addr::LOCALHOST, port)) {
            Ok(listener) => return (port, listener),
            Err(e) if e.kind() == io::ErrorKind::AddrInUse => {}
            Err(e) => panic!("cannot listen at port {port}: {e}"),
        }
    }
    panic!("{PORTS_TO_TRY} free ports in a row were taken at once");
}

/// Another process takes the port about once in a thousand times, but never five times in a row.
const PORTS_TO_TRY: usize = 5;
/// The same backlog as in the standard library.
const BACKLOG: i32 = 128;
