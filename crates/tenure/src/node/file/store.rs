//! Carries out ops on the store, and opens its file again when necessary.

use std::{
    fs,
    os::unix::net::UnixDatagram,
    path::Path,
    sync::Arc,
    thread,
    time::{Duration, SystemTime},
};

use tenure_core::{Op, Reply, Timestamp, WaiterInfo};
use tokio::sync::mpsc;

use super::{
    opened::{Opened, Unopened},
    stall::Stall,
    stopped::Obstacle,
    store_lock::pauses,
    table::{Fault, StoredTable},
};
use crate::{
    address::Location,
    clock,
    error::{NodeError, NodeErrorKind, is_shortage},
    platform::random,
};

/// A table of rows in a file. Each op loads the rows that it needs, applies the model to them, and
/// stores them.
///
/// If a process dies during a transaction, the next one rolls it back from the journal. For a power
/// loss, see [`synced`](super::synced).
#[derive(Debug)]
pub(super) struct Store {
    name: Arc<str>,
    location: Location,
    opened: Option<Opened>,
    stall: Stall,
    obstacle: Arc<Obstacle>,
    /// Passes each socket that this client binds to the task that reads its notifications.
    listener: mpsc::UnboundedSender<UnixDatagram>,
}

impl Store {
    pub(super) fn new(
        name: Arc<str>,
        location: Location,
        obstacle: Arc<Obstacle>,
        listener: mpsc::UnboundedSender<UnixDatagram>,
    ) -> Self {
        Self { name, location, opened: None, stall: Stall::default(), obstacle, listener }
    }

    /// Carries out one op in a transaction. While the store is busy, it retries until `deadline`.
    /// Some ops get the extra time of `busy_timeout`, unless a frozen process has the file locked.
    pub(super) fn apply(&mut self, mut op: Op, deadline: Timestamp) -> Result<Reply, NodeError> {
        let last = deadline + busy_timeout(&op);
        let mut pauses = pauses(&op);
        let limit = deadline.since(clock::now());
        let mut kept = None;
        loop {
            let opened = opened(&mut self.opened, &self.name, &self.location)?;
            // If this client has no socket yet, first try without joining the queue, since other
            // clients would remove a waiter that has none. Most acquisitions find the lock free and
            // never need one. If the lock is held, the code below binds a socket and tries again.
            if let Op::Acquire { waiter_info, .. } = &mut op
                && !opened.is_listening()
            {
                kept = waiter_info.take().or(kept);
            }
            let left = last.since(clock::now());
            let fault = match opened.apply(&op, left.clamp(MIN_BUSY, MAX_BUSY)) {
                Ok(reply) => {
                    let listen =
                        |waiter_info: &WaiterInfo| opened.listen(&waiter_info.entry.channel);
                    if let (Reply::Held(_), Op::Acquire { waiter_info, .. }) = (&reply, &mut op)
                        && let Some(socket) = kept.as_ref().and_then(listen)
                    {
                        // Sending fails only if the engine has ended, and then the socket is not
                        // needed.
                        _ = self.listener.send(socket);
                        *waiter_info = kept.take();
                        continue;
                    }
                    self.stall = Stall::default();
                    self.obstacle.clear();
                    return Ok(reply);
                }
                Err(fault) => fault,
            };
            let now = clock::now();
            let mut stopped = None;
            if fault.is_busy() {
                let modified = last_write(fault.database(opened.file()));
                if self.stall.calls_for_search(now, modified, limit) {
                    self.obstacle.search(opened.locked());
                }
                stopped = self.obstacle.get();
            }
            let is_over = now >= last || now >= deadline && stopped.is_some();
            if !fault.is_busy() || is_over {
                let file = opened.file().clone();
                let mut error = self.error(fault, &file);
                // A record is written before it is synced, so it may exist despite the error.
                if matches!(op, Op::WriteRecord(_)) {
                    error = error.maybe_applied();
                }
                return Err(match stopped {
                    Some(stopped) => error.with_source(stopped),
                    None => error,
                });
            }
            thread::sleep(pauses.next_delay(random::jitter()).min(last.since(now)));
        }
    }

    /// Reads the table in a transaction that writes nothing. While others are busy, it retries
    /// until the deadline.
    pub(super) fn read<T>(
        &mut self,
        read: &dyn Fn(&StoredTable<'_>) -> Result<T, Fault>,
        deadline: Timestamp,
    ) -> Result<T, NodeError> {
        loop {
            // Run an op first: it waits until the store is free, and checks the file if that is new
            // to this client.
            self.apply(Op::Clock, deadline)?;
            let opened = opened(&mut self.opened, &self.name, &self.location)?;
            match opened.read(read) {
                Ok(value) => return Ok(value),
                Err(fault) if fault.is_busy() && clock::now() < deadline => {}
                Err(fault) => {
                    let file = opened.file().clone();
                    return Err(self.error(fault, &file));
                }
            }
        }
    }

    fn error(&mut self, fault: Fault, file: &Path) -> NodeError {
        let kind = fault.kind();
        if kind == NodeErrorKind::UnfitStore {
            // The next op opens the file again, since somebody may have replaced it.
            self.opened = None;
        }
        NodeError::of_store(&self.name, kind).with_source(fault.cause(file))
    }
}

/// Opens the store unless it is open.
fn opened<'a>(
    opened: &'a mut Option<Opened>,
    name: &Arc<str>,
    location: &Location,
) -> Result<&'a mut Opened, NodeError> {
    // A file that was replaced, or that others can open now, must not be used any longer.
    opened.take_if(|opened| !opened.is_in_place());
    match opened {
        Some(opened) => Ok(opened),
        none => Ok(none.insert(Opened::new(location).map_err(|why| unopened(name, why))?)),
    }
}

fn last_write(database: &Path) -> Option<SystemTime> {
    fs::metadata(database).and_then(|metadata| metadata.modified()).ok()
}

fn unopened(name: &Arc<str>, why: Unopened) -> NodeError {
    let error = |kind| NodeError::of_store(name, kind);
    match why {
        Unopened::Forked => error(NodeErrorKind::Refused).with_source(
            "this process was forked from one that had used an embedded store, and SQLite does \
             not work in both; use the store only after the fork, or in a program that the child \
             starts",
        ),
        Unopened::Boot(unknown) if unknown.io().is_some_and(is_shortage) => {
            error(NodeErrorKind::NoResources).with_source(unknown)
        }
        Unopened::Place(unfit) => error(unfit.kind()).with_source(unfit),
        Unopened::Boot(unknown) => error(NodeErrorKind::UnfitStore).with_source(unknown),
        Unopened::Sql(why, file) => {
            let fault = Fault::from(why);
            error(fault.kind()).with_source(fault.cause(&file))
        }
    }
}

/// How much longer than its time limit an op may take while the store is busy. A release gets extra
/// time, since abandoning it makes all waiters wait until the lease ends. So does a job's record,
/// which waits for a disk that the job may have kept busy. An acquisition keeps its caller's limit,
/// and a failed renewal is repeated anyway.
pub(super) fn busy_timeout(op: &Op) -> Duration {
    match op {
        Op::Release { .. }
        | Op::ForceRelease(_)
        | Op::Inspect(_)
        | Op::ReadRecord(_)
        | Op::WriteRecord(_) => MAX_LOAD,
        _ => Duration::ZERO,
    }
}

/// The extra time for ops that must not be abandoned. It is enough for five hundred processes to
/// have a turn on the busiest host.
const MAX_LOAD: Duration = Duration::from_secs(30);

/// The longest time for which SQLite itself retries a busy database. It can be short, since clients
/// first take the directory lock of `StoreLocks`. Only a client without that lock can block SQLite.
const MAX_BUSY: Duration = Duration::from_millis(25);

/// The shortest time for which SQLite retries a busy database. It lets even an attempt at the
/// deadline retry briefly.
const MIN_BUSY: Duration = Duration::from_millis(5);
