//! An alarm for systems on which the runtime cannot wait for the lease clock.

use std::{cell::Cell, io, time::Duration};

use tenure_core::Timestamp;
use tokio::sync::Notify;

/// The longest time between two readings of the lease clock, and so the longest time in which a
/// suspend goes unnoticed.
const MAX_NAP: Duration = Duration::from_millis(250);

/// Sleeps in short steps, since the runtime's timers may stop while the machine is suspended.
pub(crate) struct PollingAlarm {
    clock: fn() -> Timestamp,
    at: Cell<Timestamp>,
    set: Notify,
}

impl PollingAlarm {
    pub(crate) fn new() -> io::Result<Self> {
        Ok(Self { clock: super::lease_time, at: Cell::new(Timestamp::MAX), set: Notify::new() })
    }

    pub(crate) fn set(&self, at: Timestamp) -> io::Result<()> {
        self.at.set(at);
        self.set.notify_one();
        Ok(())
    }

    pub(crate) async fn rings(&self) -> io::Result<()> {
        while (self.clock)() < self.at.get() {
            let nap = self.at.get().since((self.clock)()).min(MAX_NAP);
            tokio::select! {
                () = tokio::time::sleep(nap) => {}
                () = self.set.notified() => {}
            }
        }
        self.at.set(Timestamp::MAX);
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use std::pin::pin;

    use tokio::time::timeout;

    use super::*;

    thread_local! {
        static NOW: Cell<Timestamp> = const { Cell::new(Timestamp::from_nanos(0)) };
    }

    /// The runtime's clock is simulated, and the lease clock jumps without it, as in a suspend.
    #[tokio::test(start_paused = true)]
    async fn the_polling_alarm_notices_a_suspend() {
        let alarm = PollingAlarm { clock: || NOW.get(), ..PollingAlarm::new().unwrap() };
        let in_an_hour = NOW.get() + Duration::from_secs(3_600);
        alarm.set(in_an_hour).unwrap();
        let mut rings = pin!(alarm.rings());
        assert!(timeout(Duration::from_millis(1_100), &mut rings).await.is_err(), "too early");
        NOW.set(in_an_hour);
        timeout(Duration::from_millis(250), rings).await.unwrap().unwrap();
    }
}
