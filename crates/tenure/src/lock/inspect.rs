//! What servers report about a lock, and whether they would grant it.

use tenure_core::{Inspection, LockKey, Token};

use super::Lock;
use crate::{
    engine::{Command, ops},
    error::{InspectError, Remedy},
    report::NodeReport,
};

/// Reports on the lock and its servers.
impl Lock {
    /// Reads the state of the lock, for people to read: it may have changed by the time the answer
    /// arrives.
    ///
    /// # Errors
    ///
    /// [`InspectError::Unanswered`] if too few servers answered.
    ///
    /// # Cancel safety
    ///
    /// Cancel safe: it changes nothing.
    ///
    /// # Examples
    ///
    /// ```
    /// # smol::block_on(async {
    /// # let client = tenure::Client::connect("memory://")?;
    /// let lock = client.lock("stock");
    /// let _guard = lock.acquire().await?;
    /// let held = lock.inspect().await?.held.ok_or("it is free")?;
    /// println!("held by {}", held.holder);
    /// # Ok::<_, Box<dyn std::error::Error>>(())
    /// # }).unwrap();
    /// ```
    pub async fn inspect(&self) -> Result<Inspection, InspectError> {
        self.read_state(|key| ops::Inspect::with_entries(key, false)).await
    }

    /// Like [`Lock::inspect`], but also reads at a replica, or as a user without write permission.
    /// The answer may be out of date; [`Inspection::source`] says where it comes from.
    ///
    /// A read-only user needs `EVAL`, `EVALSHA` and the read commands, on the lock's key and the
    /// keys that tenure derives from it. From the first call on, this client stays connected to a
    /// server that is a replica, although a replica refuses all other operations.
    ///
    /// # Errors
    ///
    /// [`InspectError::Unanswered`] if too few servers answered.
    ///
    /// # Cancel safety
    ///
    /// Cancel safe: it changes nothing.
    pub async fn inspect_stale(&self) -> Result<Inspection, InspectError> {
        self.read_state(|key| ops::Inspect::with_entries(key, true)).await
    }

    /// As [`Lock::inspect`], for callers that interpret the state: other data at the key is an
    /// error.
    pub(super) async fn inspect_lock(
        &self,
        op_for: fn(LockKey) -> ops::Inspect,
    ) -> Result<Inspection, InspectError> {
        let inspection = self.read_state(op_for).await?;
        match inspection.held {
            Some(held) if held.is_data() => {
                Err(InspectError::NotALock { key: self.inspected_key()?, found: held.holder })
            }
            _ => Ok(inspection),
        }
    }

    async fn read_state(
        &self,
        op_for: fn(LockKey) -> ops::Inspect,
    ) -> Result<Inspection, InspectError> {
        let request = self.inspected_request()?;
        let inspect = op_for(request.key.clone());
        let max_ttl = request.max_ttl;
        self.ask_nodes(&request.key, |reply| Command::Inspect { inspect, max_ttl, reply }).await
    }

    /// Checks whether each server would vote on this lock now, in the order of the addresses.
    ///
    /// A single server votes whenever it answers. A server of a quorum does not vote if it may have
    /// forgotten locks, if its clock was stepped, if another address leads to the same server, or
    /// if it is a replica. Only an acquisition shows whether a server has memory left, and gives
    /// this user the permissions that a lock needs: see [`Lock::try_nodes`].
    ///
    /// Once a majority has answered, the other servers get about 250 ms more, unless the lock
    /// has a `node_limit`.
    ///
    /// # Errors
    ///
    /// [`InspectError::Config`] for a bad key or setting. A server's failure is in its report.
    ///
    /// # Cancel safety
    ///
    /// Cancel safe: it changes nothing.
    pub async fn nodes(&self) -> Result<Vec<NodeReport>, InspectError> {
        self.report(None).await
    }

    /// Like [`Lock::nodes`], but also acquires the lock for a moment at each server separately. So
    /// the report shows if a server is full, or refuses this user a command. As with any grant,
    /// the primary's replicas must acknowledge the trial. In a quorum, the trial starts the
    /// time for which a restarted server is closed. In a cluster it reaches only one shard: see
    /// [`Lock::try_primaries`].
    ///
    /// Use a key that protects nothing: other clients find the lock held in the meantime. If
    /// another client holds the lock at a server, the trial does not take it there. As after every
    /// lease, the server remembers the fencing token for a while: ten minutes, or seventy in a
    /// quorum.
    ///
    /// # Errors
    ///
    /// Those of [`Lock::nodes`].
    ///
    /// # Cancel safety
    ///
    /// Dropping the future does not undo the request: the servers are still tried.
    pub async fn try_nodes(&self) -> Result<Vec<NodeReport>, InspectError> {
        let key = self.inspected_key()?;
        let mut is_first = true;
        loop {
            let reports = self.report(Some(self.new_token(&key)?)).await?;
            // Repeat the trial if a proxy closed the connection at its first command, or an idle
            // connection had died. The next trial needs a new lock token, since the undo has
            // cancelled this one.
            let troubles = reports.iter().filter_map(|report| report.trouble.as_ref());
            let has = |remedy| troubles.clone().any(|error| error.remedy() == remedy);
            let may_repeat = std::mem::take(&mut is_first) && has(Remedy::Repeat);
            if !may_repeat && !has(Remedy::AskAgain) {
                return Ok(reports);
            }
        }
    }

    async fn report(&self, trial: Option<Token>) -> Result<Vec<NodeReport>, InspectError> {
        let key = self.inspected_key()?;
        let bad = |error| InspectError::Config { key: Some(key.clone()), error };
        let max_ttl = self.options.checked_max_ttl().map_err(bad)?;
        // A majority is enough to report on one lock, but a trial needs the answer of every server.
        let awaits_all = trial.is_some() || self.options.node_limit.is_some();
        self.engine.report(Some(key), max_ttl, trial, awaits_all).await
    }
}
