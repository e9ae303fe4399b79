//! Examines the setup with the key and the TTL of a lock.

use tenure_core::{LockKey, topology::SlotMap};

use super::{Lock, stopped};
use crate::{
    doctor::{self, Report},
    error::InspectError,
    report::NodeReport,
    runtime::task,
};

/// The examination of the setup.
impl Lock {
    /// Like [`Client::doctor`](crate::Client::doctor), but tries this lock's key, and compares
    /// failover times with this lock's TTL. So it also shows whether this user may use such keys.
    ///
    /// Use a key that protects nothing, as for [`Lock::try_nodes`]. At the other primaries of a
    /// cluster, it tries the key with a suffix such as `:doctor-1`.
    ///
    /// # Errors
    ///
    /// Those of [`Lock::nodes`]. A server's failure is in the report.
    ///
    /// # Cancel safety
    ///
    /// Cancel safe: a trial that has begun still ends with its release.
    ///
    /// # Examples
    ///
    /// ```
    /// # async fn check(client: tenure::Client) -> Result<(), tenure::error::InspectError> {
    /// let options = tenure::LockOptions::new().ttl(std::time::Duration::from_secs(90));
    /// let report = client.lock("order:doctor").with_options(options).doctor().await?;
    /// println!("{report}");
    /// # Ok(())
    /// # }
    /// ```
    pub async fn doctor(&self) -> Result<Report, InspectError> {
        let request = self.inspected_request()?;
        let key = &request.key;
        let trials = self.try_nodes().await?;
        let protocol = self.engine.protocol();
        let facts =
            self.engine.survey(move |survey| doctor::gather(survey, protocol, trials)).await;
        let mut facts = facts.ok_or_else(|| stopped(key))?;
        if let Some(slots) = &facts.slots {
            let trials = facts.servers.iter().map(|it| self.try_primary(key, &it.name, slots));
            let trials = task::all(trials.collect::<Vec<_>>()).await;
            for (server, trial) in facts.servers.iter_mut().zip(trials) {
                if let Some(trial) = trial? {
                    server.trial = Some(trial.into());
                }
            }
        }
        Ok(doctor::judge(&facts, request.settings.ttl.get()))
    }

    /// Tries a lock at one primary of a cluster; `None` if no key leads there.
    async fn try_primary(
        &self,
        key: &LockKey,
        primary: &str,
        slots: &SlotMap,
    ) -> Result<Option<NodeReport>, InspectError> {
        let Some(key) = doctor::trial_key(key, primary, slots) else { return Ok(None) };
        let lock = Self { key: Ok(key), ..self.clone() };
        Ok(lock.try_nodes().await?.pop())
    }
}
