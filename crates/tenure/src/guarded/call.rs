//! One guarded read or commit in Redis: builds the call of `guarded.lua`, and interprets its reply.

use std::{sync::OnceLock, time::Duration};

use tenure_core::{LockKey, LossReason, Shown, Timestamp, Ttl, wire};

use super::{
    colocation::{ONE_TAG, check_colocation},
    command_list::{self, CallKind, word},
    confirmer::Confirmer,
    leases::{Leases, digest, invalid, refuse, unavailable},
    receipt::CommitReceipt,
};
use crate::{
    clock,
    engine::{Command, ops},
    error::{GuardError, without_full_stop},
    guard::Lease,
    node::{DataReply, DataRequest, MAX_LIMIT, denies_key},
};

/// The keys and arguments of a guarded read or commit, with the methods that interpret its reply.
#[derive(Debug)]
pub(super) struct GuardedCall {
    pub(super) leases: Leases,
    /// The key of the first lease, which error messages show.
    pub(super) lock: LockKey,
    kind: CallKind,
    pub(super) keys: Vec<Vec<u8>>,
    pub(super) arguments: Vec<Vec<u8>>,
    /// The receipt that keeps a resent commit from running twice; `None` for a read.
    pub(super) receipt: Option<CommitReceipt>,
    /// When to stop waiting for the end of a slot's migration.
    migration_end: OnceLock<Timestamp>,
}

impl GuardedCall {
    /// Prepares a guarded read. Each command is a list of its name, its key, and its other
    /// arguments.
    pub(super) async fn read(
        leases: Leases,
        commands: Vec<Vec<Vec<u8>>>,
    ) -> Result<Self, GuardError> {
        Self::new(leases, commands, CallKind::Read).await
    }

    pub(super) async fn commit(
        leases: Leases,
        commands: Vec<Vec<Vec<u8>>>,
    ) -> Result<Self, GuardError> {
        Self::new(leases, commands, CallKind::Commit).await
    }

    /// Prepares a call. A finish needs exactly one lease.
    pub(super) async fn new(
        leases: Leases,
        commands: Vec<Vec<Vec<u8>>>,
        kind: CallKind,
    ) -> Result<Self, GuardError> {
        let lock = leases.check()?.clone();
        command_list::check(&lock, kind, &commands)?;
        let is_commit = kind != CallKind::Read;
        let receipt_ms = if is_commit { CommitReceipt::TTL.as_millis() } else { 0 };
        let mut arguments = vec![word(leases.all().len()), word(receipt_ms)];
        for lease in leases.all() {
            arguments.extend([word(digest(lease)), word(lease.fencing_token().get())]);
        }
        let mut keys = command_list::split(commands, &mut arguments);
        check_colocation(&leases, &keys).await?;
        for lease in leases.all() {
            keys.extend([lease.key().as_bytes().to_vec(), wire::fence_key(lease.key())]);
        }
        let receipt = is_commit.then(|| CommitReceipt::new(&lock)).transpose()?;
        keys.extend(receipt.iter().map(CommitReceipt::key));
        if kind == CallKind::Finish {
            keys.extend([wire::queue_key(&lock), wire::bell_key(&lock)]);
        }
        Ok(Self { leases, lock, kind, keys, arguments, receipt, migration_end: OnceLock::new() })
    }

    /// Encodes the call as a request for the engine's own connections. Fails if it is too large.
    pub(super) fn encode(&self) -> Result<DataRequest, GuardError> {
        command_list::checked_size(&self.lock, self.keys.iter().chain(&self.arguments))?;
        let request = DataRequest::new(&self.keys, &self.arguments);
        Ok(match &self.receipt {
            Some(receipt) if self.is_finish() => {
                request.into_finish(receipt.key(), CommitReceipt::TTL)
            }
            _ => request,
        })
    }

    pub(super) const fn is_commit(&self) -> bool {
        self.receipt.is_some()
    }

    pub(super) fn is_finish(&self) -> bool {
        self.kind == CallKind::Finish
    }

    /// Turns the reply to a commit into its result. With a `confirmer`, it first waits for the
    /// replicas.
    pub(super) async fn committed(
        &self,
        reply: &[u8],
        confirmer: Option<&Confirmer>,
    ) -> Result<(), GuardError> {
        let Some(receipt) = &self.receipt else { return Ok(()) };
        receipt.check_age()?;
        // Wait for the replicas even if a command has failed, since `CommandFailed` tells the
        // caller that the commands before it were applied.
        if let Some(confirmer) = confirmer {
            confirmer.confirm(receipt).await.map_err(|why| self.unknown(&why))?;
        }
        if reply.is_empty() || self.is_finish() && reply == DataReply::FINISHED {
            return Ok(());
        }
        let reply = Shown::new(reply).to_string();
        let failure = reply.split_once(' ').and_then(|(number, reason)| {
            let number = number.parse().ok()?;
            Some(GuardError::CommandFailed {
                key: self.lock.clone(),
                number,
                reason: reason.into(),
            })
        });
        Err(failure.unwrap_or_else(|| self.unknown(&format!("unexpected reply: {reply}"))))
    }

    /// Converts a server's error text into a `GuardError`, if it concerns the call or its grant.
    /// Returns `None` for other errors, such as those about the server's state.
    pub(super) async fn rejection(&self, error: &str) -> Option<GuardError> {
        let error = without_full_stop(error);
        let (code, error_text) = code_and_error_text(error);
        // Double the length limit, since the error that lists all allowed commands is longer than
        // other messages.
        let error_text = Shown::new(error_text).at_most(2 * Shown::MAX);
        Some(match code {
            "NOTHELD" => self.explain_missing_grant(true).await,
            "NOLOCK" => self.explain_missing_grant(false).await,
            "NOTALLOWED" => invalid(&self.lock, error_text.to_string()),
            "CROSSSLOT" => invalid(&self.lock, format!("{error_text}; {ONE_TAG}")),
            "NOPERM" if denies_key(without_prefix(error)) => {
                invalid(&self.lock, format!("{error_text}; {DENIED_KEY}; {PERMISSIONS}"))
            }
            "NOPERM" => invalid(&self.lock, format!("{error_text}; {PERMISSIONS}")),
            _ if refuses_scripts(error) => {
                invalid(&self.lock, format!("{}; {SCRIPTS}", Shown::new(error)))
            }
            _ => return None,
        })
    }

    /// Whether to retry a call that failed because its slot is migrating. That is true for
    /// `MIGRATION_TIMEOUT` from the first such failure. During a migration, a script runs only on a
    /// server that has all its keys, and no server has a new commit's receipt.
    pub(super) fn may_await_migration(&self) -> bool {
        let now = clock::now();
        now < *self.migration_end.get_or_init(|| now + MIGRATION_TIMEOUT)
    }

    pub(super) fn time_limit(&self) -> Duration {
        let shortest = self.leases.all().iter().map(|lease| lease.cell().ttl().get()).min();
        shortest.unwrap_or_default().max(MIN_TIME_LIMIT)
    }

    pub(super) fn unknown(&self, error: &str) -> GuardError {
        let error = Shown::new(without_full_stop(error)).at_most(2 * Shown::MAX);
        let reason = match self.kind {
            // Advise a release before the read: while this lease lasts, the commit could still
            // arrive and be applied after the read.
            CallKind::Commit => format!(
                "the commit may have been applied: {error}; to find out, release the lock, acquire \
                 it again, and read"
            ),
            CallKind::Finish => format!(
                "the commit may have been applied: {error}; to find out, read the data in another \
                 update"
            ),
            CallKind::Read => format!("the read has failed: {error}; retry it"),
        };
        unavailable(&self.lock, reason)
    }

    /// Returns the error for a data server that does not have the grant. Either a lease has ended,
    /// or the call went to the wrong server, so this asks the lock's own server to find out.
    /// `knows_lock` says whether the data's server has any trace of the lock.
    async fn explain_missing_grant(&self, knows_lock: bool) -> GuardError {
        let mut are_all_held = true;
        for lease in self.leases.all() {
            if let Err(refused) = self.leases.check() {
                return refused;
            }
            match loss_at_server(lease).await {
                Some(Some(reason)) => return refuse(lease, reason),
                Some(None) => {}
                None => are_all_held = false,
            }
        }
        if let Err(refused) = self.leases.check() {
            return refused;
        }
        if !are_all_held {
            let reason = "the data's server does not have the grant, and the lock's server does \
                          not answer; retry with a new acquisition";
            return unavailable(&self.lock, reason);
        }
        if knows_lock {
            let reason = "the lock is held, but the data's server has another grant of \
                          it; it may be a former primary or a replica, so retry after the failover";
            return unavailable(&self.lock, reason);
        }
        if self.may_have_former_primary().await {
            let reason = "the lock is held, but the data's server does not have the grant; a \
                          replica may have become the primary, so retry after the failover";
            return unavailable(&self.lock, reason);
        }
        let reason = "the lock is held, but the call reaches another database or server; \
                      keep the data in the lock's database, on its primary, and let a proxy honour \
                      hash tags";
        invalid(&self.lock, reason)
    }

    /// Whether connections to the lock's address may lead to two primaries.
    async fn may_have_former_primary(&self) -> bool {
        let engine = self.leases.all().first().and_then(|lease| lease.engine().upgrade());
        let Some(engine) = engine else { return false };
        engine.owner_of(&self.lock).await.is_some_and(|owner| owner.may_have_former_primary)
    }
}

/// Asks the lock's server whether the lease is lost. Returns `Some(Some(reason))` if it is,
/// `Some(None)` if the server still has the grant, and `None` without an answer.
///
/// It inspects the lock instead of renewing it. A failed renewal would signal the loss before the
/// guarded call returns, and [`Lock::run`](crate::Lock::run) would then drop the work before it
/// sees the refusal.
async fn loss_at_server(lease: &Lease) -> Option<Option<LossReason>> {
    let inspect = ops::Inspect::of_holder(lease.key().clone());
    // Any value will do for `max_ttl`, since only a quorum uses it.
    let max_ttl = Ttl::new(CommitReceipt::TTL).ok()?;
    let asked = lease.engine().ask(|reply| Command::Inspect { inspect, max_ttl, reply });
    let inspection = asked.await?.ok()?;
    let Some(held) = inspection.held else { return Some(Some(LossReason::Gone)) };
    let has_our_fencing_token =
        inspection.last_number.is_none_or(|last| last == lease.fencing_token());
    if has_our_fencing_token && held.holder == wire::holder(lease.token().as_bytes()) {
        return Some(None);
    }
    Some(Some(LossReason::Taken { holder: held.holder }))
}

pub(super) fn code_and_error_text(error: &str) -> (&str, &str) {
    let error = without_prefix(error);
    error.split_once(' ').unwrap_or((error, ""))
}

/// Strips the prefix `ERR `, which Garnet puts before the error of a script.
pub(super) fn without_prefix(error: &str) -> &str {
    error.trim_prefix("ERR ")
}

fn refuses_scripts(error: &str) -> bool {
    let signs = ["unknown command", "bad lua script", "Lua scripting support disabled"];
    signs.iter().any(|sign| error.contains(sign))
}

/// The shortest time limit of a call: a Redis client may need seconds to reconnect, however short
/// the TTL is.
pub(super) const MIN_TIME_LIMIT: Duration = Duration::from_secs(5);

/// How long a call is retried while its slot migrates. The lock's own requests are retried for the
/// same time, and most migrations take only milliseconds.
const MIGRATION_TIMEOUT: Duration = Duration::from_secs(2);
const _: () = assert!(MIGRATION_TIMEOUT.as_millis() == MAX_LIMIT.as_millis());

const SCRIPTS: &str = "read and commit need a server that runs their Lua script; at Alibaba Cloud, \
                       set script_check_enable to 0";

const PERMISSIONS: &str = "the user that sends the call needs EVAL, the data's keys, the lock's \
                           key, and the keys beside the lock";

/// The two usual reasons why an ACL denies a key of a guarded call.
const DENIED_KEY: &str = "the user may lack a pattern with a brace, such as ~{lock:* beside \
                          ~lock:*, or a key's prefix may be missing";
