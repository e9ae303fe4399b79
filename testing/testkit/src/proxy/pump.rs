//! The threads of a proxy: each connection has two for reading and two for writing.

use std::io::{self, Read, Write};
use std::sync::Arc;
use std::thread;
use std::time::Duration;

use super::rules::{Chunk, Direction};
use super::state::{Link, ProxyShared, reset};
use crate::relay::LARGEST_WRITE;
use crate::{SocketStream, resp};

/// Connects a new client to the server, and starts their threads.
pub(super) fn open(client: SocketStream, shared: &Arc<ProxyShared>) {
    let (id, black_hole) = {
        let mut state = shared.lock();
        state.accepted += 1;
        (state.accepted, state.rules.black_hole)
    };
    let target = shared.next_target().filter(|_| !black_hole);
    let server = target.and_then(|target| target.connect().ok());
    // If the client does not read, a write must end now and then, so that the thread notices a cut.
    drop(client.set_write_timeout(Some(LOOK_UP)));
    if server.is_none() && !black_hole {
        reset(&client);
        return;
    }

    let client = Arc::new(client);
    let server = server.map(Arc::new);
    {
        let mut state = shared.lock();
        if black_hole && !state.rules.black_hole {
            // The proxy was healed in the meantime, which cuts all connections in the black hole.
            reset(&client);
            return;
        }
        state.links.insert(id, Link::new(Arc::clone(&client), server.clone()));
    }
    if let Some(server) = server {
        spawn(shared, id, Direction::Reply, Arc::clone(&server), read);
        spawn(shared, id, Direction::Request, server, write);
        spawn(shared, id, Direction::Reply, Arc::clone(&client), write);
    }
    spawn(shared, id, Direction::Request, client, read);
}

type PumpWork = fn(&ProxyShared, u64, Direction, &SocketStream);

fn spawn(
    shared: &Arc<ProxyShared>,
    id: u64,
    direction: Direction,
    stream: Arc<SocketStream>,
    work: PumpWork,
) {
    let shared = Arc::clone(shared);
    thread::spawn(move || {
        work(&shared, id, direction, &stream);
        drop(stream);
        // Notified under the lock, so that a thread which counts the stream's owners cannot miss
        // it.
        let state = shared.lock();
        shared.changed.notify_all();
        drop(state);
    });
}

/// Reads until the stream ends, even if the connection was cut: the server's side of a half-open
/// connection stays active.
fn read(shared: &ProxyShared, id: u64, direction: Direction, mut stream: &SocketStream) {
    let mut buffer = vec![0; LARGEST_WRITE];
    let mut rest = Vec::new();
    loop {
        let len = match stream.read(&mut buffer) {
            Ok(0) => break,
            Ok(len) => len,
            Err(e) if e.kind() == io::ErrorKind::Interrupted => continue,
            Err(_) => break,
        };
        rest.extend_from_slice(buffer.get(..len).unwrap_or_default());
        match direction {
            Direction::Request => {
                shared.push(id, direction, Chunk::Bytes(std::mem::take(&mut rest)));
            }
            Direction::Reply => {
                while let Some(frame) = resp::frame_len(&rest) {
                    let tail = rest.split_off(frame);
                    shared.push(id, direction, Chunk::Bytes(std::mem::replace(&mut rest, tail)));
                }
            }
        }
    }
    if !rest.is_empty() {
        shared.push(id, direction, Chunk::Bytes(rest));
    }
    shared.push(id, direction, Chunk::End);
}

fn write(shared: &ProxyShared, id: u64, direction: Direction, stream: &SocketStream) {
    while let Some(chunk) = shared.next(id, direction) {
        match chunk {
            Chunk::Bytes(bytes) => {
                let alive = || shared.lock().links.contains_key(&id);
                if write_all(stream, &bytes, alive).is_err() {
                    shared.sever(id);
                    return;
                }
            }
            Chunk::End => {
                drop(stream.shutdown(std::net::Shutdown::Write));
                shared.record_end(id, direction);
                return;
            }
        }
    }
}

fn write_all(
    mut stream: &SocketStream,
    mut bytes: &[u8],
    alive: impl Fn() -> bool,
) -> io::Result<()> {
    while !bytes.is_empty() {
        match stream.write(bytes) {
            Ok(0) => return Err(io::ErrorKind::WriteZero.into()),
            Ok(len) => bytes = bytes.get(len..).unwrap_or_default(),
            Err(e) if e.kind() == io::ErrorKind::Interrupted => {}
            Err(e) if e.kind() == io::ErrorKind::WouldBlock && alive() => {}
            Err(e) => return Err(e),
        }
    }
    Ok(())
}

/// The longest time that a cut waits for a thread that writes to a client which does not read.
const LOOK_UP: Duration = Duration::from_millis(50);
