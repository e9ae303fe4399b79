//! The store's open file.

use std::{cell::Cell, os::unix::net::UnixDatagram, path::PathBuf, sync::OnceLock, time::Duration};

use rusqlite::{Connection, TransactionBehavior};
use tenure_core::{
    Channel, Confirm, Eligibility, ForceRelease, Inspect, Notification, Op, Poll, ReadRecord,
    Recorded, RenewRequest, Reply, StoredRecord, WriteRecord, wire,
};

use super::{
    boot::Boot,
    place::{self, Identity, Unfit},
    sockets::{OwnSocket, Sockets},
    store_lock::StoreLocks,
    synced::{FencingTokenRange, Synced},
    table::{self, Fault, StoredTable},
};
use crate::{
    address::Location,
    platform::{BootUnknown, process::Process},
};

#[derive(Debug)]
pub(super) struct Opened {
    connection: Connection,
    boot: Boot,
    file: PathBuf,
    identity: Identity,
    store_locks: StoreLocks,
    sockets: Sockets,
    /// This client's socket, from the first time it waits.
    own_socket: Option<OwnSocket>,
    synced: Synced,
    /// The range of fencing tokens that may be granted, as this client last read it. `None` before
    /// its first op.
    fencing_tokens: Option<FencingTokenRange>,
    /// Whether a transaction has succeeded, so that the settings and the tables exist.
    is_ready: bool,
}

/// Why the store cannot be opened.
#[derive(Debug)]
pub(super) enum Unopened {
    /// This process was forked from one that had already used SQLite.
    Forked,
    Place(Unfit),
    Boot(BootUnknown),
    Sql(rusqlite::Error, PathBuf),
}

impl Opened {
    /// Creates the file if necessary, and opens it.
    pub(super) fn new(location: &Location) -> Result<Self, Unopened> {
        // Refuse a forked child of a process that has opened a store. The child has a copy of
        // SQLite's list of its parent's file locks, so it would wait for locks that nobody has, and
        // keep others locked.
        static USER: OnceLock<Process> = OnceLock::new();
        if !USER.get_or_init(Process::current).is_current() {
            return Err(Unopened::Forked);
        }
        let (file, identity) = place::prepare(location).map_err(Unopened::Place)?;
        let boot = Boot::read().map_err(Unopened::Boot)?;
        let sockets = Sockets::beside(&file);
        let store_locks = StoreLocks::at(sockets.directory());
        let connection = Connection::open_with_flags(&file, table::OPEN)
            .map_err(|error| Unopened::Sql(error, file.clone()))?;
        Ok(Self {
            connection,
            boot,
            synced: Synced::beside(&file),
            file,
            identity,
            store_locks,
            sockets,
            own_socket: None,
            fencing_tokens: None,
            is_ready: false,
        })
    }

    pub(super) fn file(&self) -> &PathBuf {
        &self.file
    }

    /// Returns the device and inode of everything that a client locks during a transaction: the
    /// store's file, and the directories that serialize access to it and to the synced database.
    pub(super) fn locked(&self) -> impl Iterator<Item = Identity> {
        self.store_locks.identity().into_iter().chain([self.identity]).chain(self.synced.identity())
    }

    /// Whether the open file is still the one at its path, and still accessible to this user only.
    pub(super) fn is_in_place(&self) -> bool {
        place::check(&self.file).is_ok_and(|identity| identity == self.identity)
    }

    /// Whether this client has a socket that others can find.
    pub(super) fn is_listening(&self) -> bool {
        self.own_socket.as_ref().is_some_and(OwnSocket::is_in_place)
    }

    /// Binds a socket for the channel; `None` if that fails.
    pub(super) fn listen(&mut self, channel: &Channel) -> Option<UnixDatagram> {
        self.own_socket = None;
        let (own, socket) = self.sockets.bind(channel).ok()?;
        self.own_socket = Some(own);
        Some(socket)
    }

    /// Carries out one op, and syncs to disk whatever of it must survive a power loss. Waits up to
    /// `busy_timeout` for other processes.
    pub(super) fn apply(&mut self, op: &Op, busy_timeout: Duration) -> Result<Reply, Fault> {
        self.connection.busy_timeout(busy_timeout)?;
        let mut fencing_tokens = match self.fencing_tokens {
            Some(fencing_tokens) => fencing_tokens,
            None => self.enter_boot()?,
        };
        let mut reply = loop {
            self.fencing_tokens = Some(fencing_tokens);
            match self.transact(op, fencing_tokens)? {
                Outcome::Committed(reply) => break reply,
                Outcome::AboveCeiling(fencing_token) => {
                    fencing_tokens = self.synced.reserve(self.boot.id(), fencing_token)?;
                }
            }
        };
        self.sync_records(op, &mut reply)?;
        Ok(reply)
    }

    /// Reads the table in a transaction that writes nothing.
    pub(super) fn read<T>(
        &mut self,
        read: &dyn Fn(&StoredTable<'_>) -> Result<T, Fault>,
    ) -> Result<T, Fault> {
        let _store_lock = self.store_locks.take()?;
        let probe = self.sockets.probe();
        let transaction = self.connection.transaction()?;
        read(&StoredTable {
            transaction: &transaction,
            boot: self.boot.id(),
            at: self.boot.time(),
            present: &|channel| probe.is_there(channel),
            wrote: Cell::new(false),
            floor: 0,
            granted: Cell::new(0),
        })
    }

    /// If the op wrote a job's record, copies it to the synced database. If the op read a record,
    /// replaces it in `reply` by the synced copy if that is newer.
    fn sync_records(&self, op: &Op, reply: &mut Reply) -> Result<(), Fault> {
        match (op, reply) {
            (Op::Checked { op, .. }, Reply::Checked { reply, .. }) => {
                self.sync_records(op, reply)?;
            }
            (
                Op::ReadRecord(ReadRecord { key, name }),
                Reply::Record(StoredRecord { record, wall_us }),
            ) => {
                if let Some(kept) = self.synced.record(&wire::record_key(key, name), *wall_us)?
                    && record.as_ref().is_none_or(|record| kept.is_newer_than(record))
                {
                    *record = Some(kept);
                }
            }
            (
                Op::WriteRecord(WriteRecord { key, name, record, keep, keep_last, .. }),
                Reply::Recorded(Recorded::Written),
            ) => {
                let records = wire::records(key, name, record, *keep, *keep_last);
                self.synced.keep_records(&records, self.boot.time().wall_us)?;
            }
            _ => {}
        }
        Ok(())
    }

    /// Recovers the file if the host has rebooted, and returns the range of fencing tokens that may
    /// be granted.
    fn enter_boot(&mut self) -> Result<FencingTokenRange, Fault> {
        let Self { connection, boot, store_locks, synced, .. } = self;
        let recover = || {
            let _store_lock = store_locks.take()?;
            table::recover(connection, boot)
        };
        if let Some(fencing_tokens) = synced.enter_boot(boot, recover)? {
            return Ok(fencing_tokens);
        }
        // Nothing has been synced yet, so `reserve` may have to create the synced database. First
        // check that the file is a store, so that this is not created beside some other file.
        let store_lock = store_locks.take()?;
        table::begin(connection, boot)?.commit()?;
        drop(store_lock);
        synced.reserve(boot.id(), boot.time().wall_us)
    }

    fn transact(&mut self, op: &Op, fencing_tokens: FencingTokenRange) -> Result<Outcome, Fault> {
        let _store_lock = self.store_locks.take()?;
        let probe = self.sockets.probe();
        let present = |channel: &Channel| probe.is_there(channel);
        // Exclusive from the start, so that a process that is still trying to get the file lock
        // cannot delay the commit of the one that has it.
        let transaction = if self.is_ready {
            self.connection.transaction_with_behavior(TransactionBehavior::Exclusive)?
        } else {
            table::begin(&mut self.connection, &self.boot)?
        };
        let table = StoredTable {
            transaction: &transaction,
            boot: self.boot.id(),
            // Read the time inside the transaction, so that no other op can run between this
            // reading and this op.
            at: self.boot.time(),
            present: &present,
            wrote: Cell::new(false),
            floor: fencing_tokens.floor,
            granted: Cell::new(0),
        };
        table.check_mode()?;
        let (reply, notifications) = carry_out(op, &table)?;
        if table.granted.get() > fencing_tokens.ceiling {
            return Ok(Outcome::AboveCeiling(table.granted.get()));
        }
        // Clean up old rows, except in a release: others wait for it, and it rarely adds a row.
        if table.wrote.get() && !matches!(op, Op::Release { .. }) {
            table.sweep()?;
        }
        transaction.commit()?;
        self.is_ready = true;
        notifications.iter().for_each(|notification| probe.send(notification));
        Ok(Outcome::Committed(reply))
    }
}

/// How the transaction of an op ended.
enum Outcome {
    Committed(Reply),
    /// The transaction was rolled back, since it would have granted this fencing token, which is
    /// above the reserved range.
    AboveCeiling(u64),
}

fn carry_out(op: &Op, table: &StoredTable<'_>) -> Result<(Reply, Vec<Notification>), Fault> {
    let at = table.at;
    Ok(match op {
        // A store has no marker to check, so run the inner op and always report the store as
        // eligible. A store that has lost its rows counts as a different store.
        Op::Checked { op, .. } => {
            let (reply, notifications) = carry_out(op, table)?;
            let eligibility = Eligibility::Eligible;
            (Reply::Checked { eligibility, reply: Box::new(reply) }, notifications)
        }
        Op::Renew(leases) => {
            // A renewal of shares may admit waiters, but they get their fencing tokens only when
            // they confirm, so `with_grant` is not needed.
            let mut sent = Vec::new();
            let mut answers = Vec::with_capacity(leases.len());
            for (key, leases) in RenewRequest::by_lock(leases) {
                answers.extend(
                    table.with(key, |row| row.renew_all(at, table.present, leases, &mut sent))?,
                );
            }
            (Reply::Renewed(answers), sent)
        }
        Op::Poll(polls) => {
            let mut answers = Vec::with_capacity(polls.len());
            // The polls are sorted by key. Handle those of one key together, so that each queue is
            // loaded once.
            for polls in polls.chunk_by(|one, other| one.key == other.key) {
                let Some(Poll { key, .. }) = polls.first() else { continue };
                answers.extend(table.with(key, |row| {
                    polls.iter().map(|poll| row.poll(at, poll)).collect::<Vec<_>>()
                })?);
            }
            (Reply::Polled(answers), Vec::new())
        }
        Op::Clock => (Reply::Clock { wall_us: at.wall_us }, Vec::new()),
        Op::ReadRecord(ReadRecord { key, name }) => {
            let reply = table.with(&wire::record_key(key, name), |row| row.read_record(at))?;
            (reply, Vec::new())
        }
        Op::WriteRecord(WriteRecord { key, token, name, record, keep, keep_last }) => {
            let recorded = table.with(key, |row| row.may_record(at, token))?;
            if recorded == Recorded::Written {
                for (key, record, keep) in wire::records(key, name, record, *keep, *keep_last) {
                    table.with(&key, |row| row.write_record(at, &record, keep))?;
                }
            }
            (Reply::Recorded(recorded), Vec::new())
        }
        Op::TouchReceipt(_) => (Reply::Touched { has_receipt: false }, Vec::new()),
        Op::Inspect(Inspect { key, .. }) => table.with(key, |row| {
            // Waiters that are gone must not be listed.
            row.forget_absent(table.present);
            row.apply(at, table.present, op)
        })?,
        // A resumed exclusive lease keeps its fencing token, so it needs no `with_grant`. A resumed
        // share gets a new one, in the next arm.
        Op::Resume { key, .. } if !op.is_of_share() => {
            table.with(key, |row| row.apply(at, table.present, op))?
        }
        Op::Acquire { key, .. }
        | Op::Resume { key, .. }
        | Op::Confirm(Confirm { key, .. })
        | Op::Steal { key, .. }
        | Op::Release { key, .. }
        | Op::ForceRelease(ForceRelease { key, .. }) => {
            table.with_grant(key, |row| row.apply(at, table.present, op))?
        }
    })
}
