//! Carries a seller's connections to its data, in any protocol, and disturbs a single request.
//!
//! The testkit's proxy cannot do that: it forwards only replies in RESP.

use std::io::{self, Read, Write};
use std::net::{Ipv4Addr, Shutdown, TcpListener, TcpStream};
use std::sync::atomic::AtomicBool;
use std::sync::atomic::Ordering::SeqCst;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::thread;

use crate::runs::run::wait_until;

/// Its accepting thread ends with the process.
pub(super) struct Relay {
    port: u16,
    order: Arc<Mutex<Order>>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Order {
    Forward,
    Withhold,
    Withholding,
    /// The reply to the next request that contains this word, in any case.
    LoseReply(&'static str),
    LosingReply,
}

impl Relay {
    pub(super) fn to(server: u16) -> Self {
        let listener = TcpListener::bind((Ipv4Addr::LOCALHOST, 0)).expect("a free port");
        let port = listener.local_addr().expect("its address").port();
        let order = Arc::new(Mutex::new(Order::Forward));
        let shared = Arc::clone(&order);
        thread::spawn(move || {
            for client in listener.incoming().flatten() {
                let order = Arc::clone(&shared);
                // An error only ends this connection.
                thread::spawn(move || drop(carry(&client, server, &order)));
            }
        });
        Self { port, order }
    }

    pub(super) fn port(&self) -> u16 {
        self.port
    }

    /// Keeps the first request after `cause` from the server, until [`Relay::deliver`].
    pub(super) fn withhold_request(&self, cause: impl FnOnce()) {
        *lock(&self.order) = Order::Withhold;
        cause();
        wait_until("the seller sends a request", || *lock(&self.order) == Order::Withholding);
    }

    pub(super) fn deliver(&self) {
        *lock(&self.order) = Order::Forward;
    }

    /// Lets the server run the first request with this word after `cause`, and then closes that
    /// connection instead of forwarding the reply.
    pub(super) fn lose_reply(&self, word: &'static str, cause: impl FnOnce()) {
        *lock(&self.order) = Order::LoseReply(word);
        cause();
        wait_until("a reply is lost", || *lock(&self.order) == Order::Forward);
    }
}

fn carry(client: &TcpStream, port: u16, order: &Mutex<Order>) -> io::Result<()> {
    let server = TcpStream::connect((Ipv4Addr::LOCALHOST, port))?;
    client.set_nodelay(true)?;
    server.set_nodelay(true)?;
    let loses_reply = AtomicBool::new(false);
    let admit_request = |request: &[u8]| {
        let mut current = lock(order);
        match *current {
            Order::Withhold => {
                *current = Order::Withholding;
                drop(current);
                wait_until("the request may pass", || *lock(order) != Order::Withholding);
            }
            Order::LoseReply(word) if contains(request, word) => {
                *current = Order::LosingReply;
                loses_reply.store(true, SeqCst);
            }
            _ => {}
        }
        true
    };
    thread::scope(|scope| {
        scope.spawn(|| forward(client, &server, admit_request));
        forward(&server, client, |_| !loses_reply.load(SeqCst));
    });
    if loses_reply.load(SeqCst) {
        *lock(order) = Order::Forward;
    }
    Ok(())
}

/// Copies until either side ends or `admit` objects, and then ends the other direction, too.
fn forward(mut from: &TcpStream, mut to: &TcpStream, admit: impl Fn(&[u8]) -> bool) {
    let mut buffer = vec![0; LARGEST_REQUEST];
    while let Ok(length @ 1..) = from.read(&mut buffer) {
        let (bytes, _) = buffer.split_at(length);
        if !admit(bytes) || to.write_all(bytes).is_err() {
            break;
        }
    }
    drop(from.shutdown(Shutdown::Both));
    drop(to.shutdown(Shutdown::Both));
}

fn contains(request: &[u8], word: &str) -> bool {
    request.windows(word.len()).any(|part| part.eq_ignore_ascii_case(word.as_bytes()))
}

fn lock(order: &Mutex<Order>) -> MutexGuard<'_, Order> {
    order.lock().unwrap_or_else(PoisonError::into_inner)
}

/// Enough for a script in full.
const LARGEST_REQUEST: usize = 64 * 1024;
