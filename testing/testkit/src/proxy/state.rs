//! The shared state of a proxy: its connections, and the data in transit.

use std::collections::{BTreeMap, VecDeque};
use std::net;
use std::sync::{Arc, Condvar, Mutex, MutexGuard, PoisonError, Weak};
use std::time::{Duration, Instant};

use rustix::net::sockopt::set_socket_linger;

use super::rules::{Chunk, Direction, Fate, Rules};
use crate::{ServerEndpoint, SocketStream};

/// Shared by the proxy and its threads.
#[derive(Debug)]
pub(super) struct ProxyShared {
    /// The servers of the next connections, in their order.
    pub(super) targets: Mutex<VecDeque<ServerEndpoint>>,
    pub(super) changed: Condvar,
    state: Mutex<ProxyState>,
}

#[derive(Debug, Default)]
pub(super) struct ProxyState {
    pub(super) rules: Rules,
    /// Open connections. Removing a connection cuts it.
    pub(super) links: BTreeMap<u64, Link>,
    /// The server sides of half-open connections, with the data that was on its way there.
    pub(super) kept: Vec<(Arc<SocketStream>, Vec<u8>)>,
    pub(super) accepted: u64,
}

/// A client's connection, and the matching one to the server.
#[derive(Debug)]
pub(super) struct Link {
    pub(super) client: Arc<SocketStream>,
    /// `None` if the connection was accepted into a black hole.
    pub(super) server: Option<Arc<SocketStream>>,
    pub(super) requests: Lane,
    pub(super) replies: Lane,
}

/// The data in transit in one direction.
#[derive(Debug, Default)]
pub(super) struct Lane {
    chunks: VecDeque<(Instant, Chunk)>,
    /// Wakes up the lane's writer. With one for all lanes, each chunk would wake up every writer,
    /// and a client with dozens of connections would overload the host.
    changed: Arc<Condvar>,
    /// The sender has closed its side. Data in transit still arrives.
    pub(super) ended: bool,
    /// The receiver has been informed of the end.
    end_delivered: bool,
}

impl ProxyShared {
    pub(super) fn new(target: ServerEndpoint) -> Self {
        let targets = Mutex::new(VecDeque::from([target]));
        Self { targets, changed: Condvar::new(), state: Mutex::default() }
    }

    /// The server whose turn it is, if the proxy has any.
    pub(super) fn next_target(&self) -> Option<ServerEndpoint> {
        let mut targets = self.targets.lock().unwrap_or_else(PoisonError::into_inner);
        let target = targets.pop_front()?;
        targets.push_back(target.clone());
        Some(target)
    }

    pub(super) fn lock(&self) -> MutexGuard<'_, ProxyState> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Adds a chunk. It is lost if the connection was cut.
    pub(super) fn push(&self, id: u64, direction: Direction, chunk: Chunk) {
        let mut state = self.lock();
        let swallows = state.rules.swallows(id);
        let Some(link) = state.links.get_mut(&id) else { return };
        let lane = link.lane(direction);
        lane.ended |= matches!(chunk, Chunk::End);
        if !swallows {
            lane.chunks.push_back((Instant::now(), chunk));
        }
        let changed = Arc::clone(&lane.changed);
        drop(state);
        changed.notify_all();
    }

    /// Wakes up all threads that wait, so that they look at the rules again.
    pub(super) fn announce_rules(&self) {
        for link in self.lock().links.values() {
            link.requests.changed.notify_all();
            link.replies.changed.notify_all();
        }
        self.changed.notify_all();
    }

    /// Waits for the next chunk to deliver. `None` if the connection is gone.
    pub(super) fn next(&self, id: u64, direction: Direction) -> Option<Chunk> {
        let mut state = self.lock();
        loop {
            let ProxyState { rules, links, .. } = &mut *state;
            let lane = links.get_mut(&id)?.lane(direction);
            if rules.swallows(id) {
                lane.chunks.clear();
            }
            let delay = rules.delay(direction);
            let wait =
                lane.chunks.front().map(|(at, _)| (*at + delay).duration_since(Instant::now()));
            let changed = Arc::clone(&lane.changed);
            match wait {
                None => {
                    state = changed.wait(state).unwrap_or_else(PoisonError::into_inner);
                }
                Some(wait) if !wait.is_zero() => {
                    let woken = changed.wait_timeout(state, wait);
                    state = woken.unwrap_or_else(PoisonError::into_inner).0;
                }
                Some(_) => {
                    let (_, chunk) = lane.chunks.pop_front()?;
                    match rules.fate(id, direction, &chunk) {
                        Fate::Forward => return Some(chunk),
                        Fate::Swallow => {}
                        Fate::SwallowAndCut => {
                            drop(state);
                            self.sever(id);
                            return None;
                        }
                    }
                }
            }
        }
    }

    /// Records that the receiver was informed of the end. A connection that has ended both ways is
    /// removed.
    pub(super) fn record_end(&self, id: u64, direction: Direction) {
        let mut state = self.lock();
        if let Some(link) = state.links.get_mut(&id) {
            link.lane(direction).end_delivered = true;
            if link.requests.end_delivered && link.replies.end_delivered {
                state.links.remove(&id);
            }
        }
        drop(state);
        self.changed.notify_all();
    }

    /// Cuts one connection without waiting for its threads, since one of them may be the caller.
    pub(super) fn sever(&self, id: u64) {
        let link = self.lock().links.remove(&id);
        if let Some(link) = link {
            reset(&link.client);
            if let Some(server) = &link.server {
                drop(server.shutdown(net::Shutdown::Both));
            }
        }
        self.changed.notify_all();
    }

    /// Closes the server sides of half-open connections.
    pub(super) fn forget_kept(&self) {
        let kept = std::mem::take(&mut self.lock().kept);
        for (server, _) in kept {
            // Fails if the server has closed the connection first.
            drop(server.shutdown(net::Shutdown::Both));
        }
    }

    /// Resets the client sides of removed connections, and waits until that has happened: the
    /// kernel sends the reset when the last thread drops the socket.
    pub(super) fn reset_clients(&self, clients: Vec<Arc<SocketStream>>) {
        let clients: Vec<Weak<SocketStream>> = clients
            .into_iter()
            .map(|client| {
                reset(&client);
                Arc::downgrade(&client)
            })
            .collect();
        self.changed.notify_all();
        let held = |_: &mut ProxyState| clients.iter().any(|client| client.strong_count() > 0);
        drop(self.changed.wait_while(self.lock(), held).unwrap_or_else(PoisonError::into_inner));
    }
}

impl ProxyState {
    pub(super) fn take_links(&mut self) -> Vec<Link> {
        std::mem::take(&mut self.links).into_values().collect()
    }
}

impl Link {
    pub(super) fn new(client: Arc<SocketStream>, server: Option<Arc<SocketStream>>) -> Self {
        Self { client, server, requests: Lane::default(), replies: Lane::default() }
    }

    pub(super) fn scripts_on_the_way(&self) -> usize {
        let has_script = |(_, chunk): &&(_, Chunk)| match chunk {
            Chunk::Bytes(bytes) => {
                bytes.windows(5).any(|word| word.eq_ignore_ascii_case(b"\nEVAL"))
            }
            Chunk::End => false,
        };
        self.requests.chunks.iter().filter(has_script).count()
    }

    /// The server's side, and the first data that has not reached it.
    pub(super) fn into_server(mut self) -> Option<(Arc<SocketStream>, Vec<u8>)> {
        let late = match self.requests.chunks.pop_front() {
            Some((_, Chunk::Bytes(bytes))) => bytes,
            Some((_, Chunk::End)) | None => Vec::new(),
        };
        Some((self.server?, late))
    }

    fn lane(&mut self, direction: Direction) -> &mut Lane {
        match direction {
            Direction::Request => &mut self.requests,
            Direction::Reply => &mut self.replies,
        }
    }
}

impl Drop for Lane {
    fn drop(&mut self) {
        // The connection is gone, so its writer must end.
        self.changed.notify_all();
    }
}

/// Makes closing a client's socket send a reset, and wakes up the thread that reads from it.
/// Shutting down only the reading side sends nothing.
pub(super) fn reset(client: &SocketStream) {
    // Fails if the client has closed the connection first.
    set_socket_linger(client, Some(Duration::ZERO)).ok();
    drop(client.shutdown(net::Shutdown::Read));
}
