//! The leader of an election, as others see it.

use std::time::Duration;

use tenure_core::{FencingToken, Held, Holder, Timestamp};

use super::{Lock, patience::sleep_until};
use crate::{clock, error::InspectError};

/// The leader of an [`Election`](crate::Election) in one term. See [`Observer`] for an example.
///
/// ```
/// # smol::block_on(async {
/// # let client = tenure::Client::connect("memory://")?;
/// if let Some(leader) = client.election("scheduler").leader().await? {
///     println!("{} leads in term {}", leader.value, leader.number);
/// }
/// # Ok::<_, Box<dyn std::error::Error>>(())
/// # }).unwrap();
/// ```
#[non_exhaustive]
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Leader {
    /// The value that it campaigned with. It comes from another process, and may contain any
    /// characters.
    pub value: String,
    /// The fencing token of its term.
    pub number: FencingToken,
}

/// Follows the leader of an election. Created by [`Election::observe`](crate::Election::observe).
///
/// It asks the servers every 250 ms during a call of [`next`](Self::next), so it may miss a short
/// term.
///
/// ```
/// # smol::block_on(async {
/// # let client = tenure::Client::connect("memory://")?;
/// let election = client.election("scheduler");
/// let mut observer = election.observe();
/// assert_eq!(observer.next().await?, None);
///
/// let term = election.campaign("10.0.0.5:8080").await?;
/// let leader = observer.next().await?.unwrap();
/// assert_eq!(leader.value, "10.0.0.5:8080");
/// assert_eq!(leader.number, term.fencing_token());
/// # Ok::<_, Box<dyn std::error::Error>>(())
/// # }).unwrap();
/// ```
#[derive(Clone, Debug)]
pub struct Observer {
    lock: Lock,
    /// What the last successful call returned; `None` before the first.
    reported: Option<Option<Leader>>,
    next_inspection: Timestamp,
}

impl Observer {
    pub(super) fn new(lock: Lock) -> Self {
        Self { lock, reported: None, next_inspection: Timestamp::default() }
    }

    /// Waits until the leader differs from the one that was last returned; `None` means that there
    /// is no leader. The first call returns the current state.
    ///
    /// # Errors
    ///
    /// As [`Election::leader`](crate::Election::leader). The observer stays usable, and the next
    /// call asks again after the usual pause.
    ///
    /// # Cancel safety
    ///
    /// Cancel safe: the next call continues the wait.
    pub async fn next(&mut self) -> Result<Option<Leader>, InspectError> {
        loop {
            sleep_until(&self.lock.engine, self.next_inspection).await;
            let current = leader(&self.lock).await;
            self.next_inspection = clock::now() + INTERVAL;
            let current = current?;
            if self.reported.as_ref() != Some(&current) {
                self.reported = Some(current.clone());
                return Ok(current);
            }
        }
    }
}

/// Reads the leader from its lock. Shares and clients of other libraries are not leaders.
pub(super) async fn leader(lock: &Lock) -> Result<Option<Leader>, InspectError> {
    let inspection = lock.inspect_lock().await?;
    if inspection.shares.is_some() {
        return Ok(None);
    }
    let Some(Held { holder: Holder::Tenure(label), .. }) = inspection.held else { return Ok(None) };
    Ok(inspection.last_number.map(|number| Leader { value: label.decoded(), number }))
}

const INTERVAL: Duration = Duration::from_millis(250);
