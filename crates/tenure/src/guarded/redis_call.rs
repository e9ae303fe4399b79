//! One read or commit in Redis: the call of `guarded.lua`, and the meaning of its reply.

use std::time::Duration;

use tenure_core::{
    LockKey, LossReason, Shown, Timestamp, Ttl,
    script::{GUARDED, Script},
    topology::Slot,
    wire,
};

use super::leases::{Leases, digest, invalid, refuse, unavailable};
use crate::{
    clock,
    engine::{Command, ops},
    error::GuardError,
    guard::Lease,
    node::KeySpace,
    platform::random,
};

/// What to send for a read or a commit, and how to judge the answer.
#[derive(Debug)]
pub struct RedisCall {
    leases: Leases,
    /// The first lock, which errors name.
    lock: LockKey,
    keys: Vec<Vec<u8>>,
    arguments: Vec<Vec<u8>>,
    /// When a commit's receipt may have expired; `None` for a read.
    receipt_end: Option<Timestamp>,
}

impl RedisCall {
    /// The script to call.
    #[must_use]
    pub fn script() -> &'static Script {
        &GUARDED
    }

    /// Prepares the read with these words: a command's name, its key, and its other arguments.
    ///
    /// # Errors
    ///
    /// [`GuardError`] if the call must not be sent.
    ///
    /// # Cancel safety
    ///
    /// Cancel safe: it changes nothing.
    pub async fn read(leases: &[Lease], command: Vec<Vec<u8>>) -> Result<Self, GuardError> {
        Self::new(leases, vec![command], None).await
    }

    /// The same for a commit. Send it at once, since the time of its receipt is running.
    ///
    /// # Errors
    ///
    /// [`GuardError`] if the call must not be sent.
    ///
    /// # Cancel safety
    ///
    /// Cancel safe: it changes nothing.
    pub async fn commit(leases: &[Lease], commands: Vec<Vec<Vec<u8>>>) -> Result<Self, GuardError> {
        Self::new(leases, commands, Some(RECEIPT_TTL)).await
    }

    async fn new(
        leases: &[Lease],
        commands: Vec<Vec<Vec<u8>>>,
        receipt_ttl: Option<Duration>,
    ) -> Result<Self, GuardError> {
        let leases = Leases::new(leases);
        let lock = leases.check()?.clone();
        if commands.is_empty() {
            return Err(invalid(&lock, "the commit is empty; queue at least one command"));
        }
        let mut keys = Vec::new();
        let receipt_ms = receipt_ttl.unwrap_or_default().as_millis();
        let mut arguments = vec![word(leases.all().len()), word(receipt_ms)];
        for lease in leases.all() {
            arguments.extend([word(digest(lease)), word(lease.fencing_token().get())]);
        }
        for (number, command) in (1..).zip(commands) {
            let mut words = command.into_iter();
            let (Some(name), Some(key)) = (words.next(), words.next()) else {
                let reason = format!("command {number} has no key; give its name, then its key");
                return Err(invalid(&lock, reason));
            };
            keys.push(key);
            arguments.extend([name, word(words.len())]);
            arguments.extend(words);
        }
        check_placement(&leases, &keys).await?;
        for lease in leases.all() {
            keys.extend([lease.key().as_bytes().to_vec(), wire::fence_key(lease.key())]);
        }
        if receipt_ttl.is_some() {
            let no_id =
                |error| unavailable(&lock, format!("the system has no randomness: {error}"));
            keys.push(wire::receipt_key(&lock, random::id().map_err(no_id)?));
        }
        let receipt_end = receipt_ttl.map(|ttl| clock::now() + ttl);
        Ok(Self { leases, lock, keys, arguments, receipt_end })
    }

    /// The script's `KEYS`.
    #[must_use]
    pub fn keys(&self) -> &[Vec<u8>] {
        &self.keys
    }

    /// The script's `ARGV`.
    #[must_use]
    pub fn arguments(&self) -> &[Vec<u8>] {
        &self.arguments
    }

    /// Whether to send `EVAL` after `EVALSHA` has got this error.
    #[must_use]
    pub fn needs_text(error: &str) -> bool {
        let is_about_command = error.starts_with("NOPERM") || error.contains("unknown command");
        error.starts_with("NOSCRIPT")
            || is_about_command && error.to_ascii_lowercase().contains("evalsha")
    }

    /// Judges the reply to a commit.
    ///
    /// # Errors
    ///
    /// [`GuardError`] unless all commands were applied once.
    pub fn committed(&self, reply: &[u8]) -> Result<(), GuardError> {
        self.check_receipt()?;
        if reply.is_empty() {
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

    /// Explains an error: that of a server, which begins with its code, or that of the client.
    ///
    /// # Cancel safety
    ///
    /// Cancel safe: it changes nothing.
    pub async fn failed(&self, error: &str) -> GuardError {
        if let Err(outlasted) = self.check_receipt() {
            return outlasted;
        }
        let (code, words) = error.split_once(' ').unwrap_or((error, ""));
        // The list of commands is longer than other messages.
        let words = Shown::new(words).at_most(2 * Shown::MAX);
        match code {
            "NOTHELD" => self.explain_missing_grant(true).await,
            "NOLOCK" => self.explain_missing_grant(false).await,
            "NOTALLOWED" => invalid(&self.lock, words.to_string()),
            "CROSSSLOT" => invalid(&self.lock, format!("{words}; {ONE_TAG}")),
            "NOPERM" => invalid(&self.lock, format!("{words}; {PERMISSIONS}")),
            // Even a refusal may be that of a second copy, whose first was applied.
            _ => self.unknown(error),
        }
    }

    /// Without the receipt, a second copy may have been applied again, or refused.
    fn check_receipt(&self) -> Result<(), GuardError> {
        if self.receipt_end.is_some_and(|end| clock::now() >= end) {
            let reason = "the commit took over two minutes, so it may have been applied twice, or \
                          not at all; give the Redis client a shorter timeout";
            return Err(unavailable(&self.lock, reason));
        }
        Ok(())
    }

    fn unknown(&self, error: &str) -> GuardError {
        let error = Shown::new(error);
        let reason = match self.receipt_end {
            // Under this lease, the commit could still arrive after a read.
            Some(_) => format!(
                "the commit may have been applied: {error}; to find out, release the lock, acquire \
                 it again, and read"
            ),
            None => format!("the read has failed: {error}; retry it"),
        };
        unavailable(&self.lock, reason)
    }

    /// Either a lease has ended, or the user's client is at the wrong server. The lock's own server
    /// knows which.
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
            let reason = "the lock is held, but the Redis client's server has another grant of \
                          it; it may be a former primary or a replica, so retry after the failover";
            return unavailable(&self.lock, reason);
        }
        let reason = "the lock is held, but the Redis client reaches another database or server; \
                      keep the data in the lock's database, on its primary, and let a proxy honour \
                      hash tags";
        invalid(&self.lock, reason)
    }
}

/// Whether the lock's server still has this grant; `None` without an answer.
///
/// It only inspects the lock. A renewal would report the loss before this call returns, and
/// [`Lock::run`](crate::Lock::run) would then drop the work instead of passing on the refusal.
async fn loss_at_server(lease: &Lease) -> Option<Option<LossReason>> {
    let inspect = ops::Inspect { key: lease.key().clone(), allow_stale: false };
    // Only a quorum uses it.
    let max_ttl = Ttl::new(RECEIPT_TTL).ok()?;
    let asked = lease.engine().ask(|reply| Command::Inspect { inspect, max_ttl, reply });
    let inspection = asked.await?.ok()?;
    let Some(held) = inspection.held else { return Some(Some(LossReason::Gone)) };
    let has_our_number = inspection.last_number.is_none_or(|last| last == lease.fencing_token());
    if has_our_number && held.holder == wire::holder(lease.token().as_bytes()) {
        return Some(None);
    }
    Some(Some(LossReason::Taken { holder: held.holder }))
}

/// Checks that one server can have all locks and these keys.
async fn check_placement(leases: &Leases, data: &[Vec<u8>]) -> Result<(), GuardError> {
    for lease in leases.all() {
        let lock = lease.key();
        let Some(engine) = lease.engine().upgrade() else { break };
        if !engine.has_one_primary() {
            let reason = "read and commit need the lock and the data on one Redis primary, which a \
                          quorum, the embedded store and memory:// are not; use fence for SQL";
            return Err(invalid(lock, reason));
        }
        let locks = leases.all().iter().map(|other| other.key().as_bytes());
        let mut keys = data.iter().map(Vec::as_slice).chain(locks);
        let tag = wire::hashed_part(lock.as_bytes());
        let Some(apart) = keys.clone().find(|key| wire::hashed_part(key) != tag) else { continue };
        match engine.key_space(lock).await {
            Some(KeySpace::Whole) => {}
            Some(KeySpace::Slots) => {
                if let Some(apart) = keys.find(|key| Slot::of(key) != Slot::of(tag)) {
                    let apart = Shown::quoted(apart);
                    return Err(invalid(lock, format!("{apart} is in another slot; {ONE_TAG}")));
                }
            }
            Some(KeySpace::MayBeSharded) => {
                let apart = Shown::quoted(apart);
                let reason = format!(
                    "its server may be a sharding proxy that keeps {apart} elsewhere; {ONE_TAG}"
                );
                return Err(invalid(lock, reason));
            }
            None => {
                leases.check()?;
                let reason = "its server has not said whether it shards keys, so nothing was \
                              sent; retry, or give the lock and the data one hash tag";
                return Err(unavailable(lock, reason));
            }
        }
    }
    // The question takes time, and a lease without an engine is lost.
    leases.check().map(drop)
}

fn word(value: impl ToString) -> Vec<u8> {
    value.to_string().into_bytes()
}

/// It outlasts the default retries of go-redis and redis-py.
const RECEIPT_TTL: Duration = Duration::from_secs(120);

const ONE_TAG: &str =
    "give the lock and the data one hash tag, as in \"{stock:7}:lock\" and \"stock:7\"";

const PERMISSIONS: &str = "the user of the Redis client needs EVAL, the data's keys, the lock's \
                           key, and the keys beside the lock";
