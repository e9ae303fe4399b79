//! Tracks who needs samples. An open page needs them continuously, and a Prometheus scrape needs
//! them once.

use std::time::{Duration, Instant};

/// What pages and scrapes have asked for, and what the sampler has done about it.
#[derive(Debug, Default)]
pub(super) struct Demand {
    pub(super) scan: Pass,
    pub(super) round: Pass,
    visit: Option<Visit>,
}

/// The demand for one kind of pass: a scan, which finds locks, or a round, which reads the known
/// locks.
#[derive(Debug, Default)]
pub(super) struct Pass {
    /// When a scrape last asked for this pass.
    pub(super) wanted: Option<Instant>,
    /// When the last finished pass began, even if it ended with an error.
    pub(super) tried: Option<Instant>,
}

impl Pass {
    pub(super) fn was_tried_since(&self, time: Instant) -> bool {
        self.tried >= Some(time)
    }

    pub(super) fn is_wanted(&self) -> bool {
        self.wanted > self.tried
    }
}

/// An unbroken period during which at least one page was open.
#[derive(Clone, Copy, Debug)]
struct Visit {
    began: Instant,
    last_request: Instant,
}

impl Demand {
    /// Notes a request of a page.
    pub(super) fn visit(&mut self, now: Instant) {
        let began = self.page_open_since(now).unwrap_or(now);
        self.visit = Some(Visit { began, last_request: now });
    }

    /// Returns since when a page has been open without a break, or `None` if no page is open.
    pub(super) fn page_open_since(&self, now: Instant) -> Option<Instant> {
        let visit = self.visit?;
        (now.saturating_duration_since(visit.last_request) < PAGE_SILENCE).then_some(visit.began)
    }

    pub(super) fn has_page(&self) -> bool {
        self.page_open_since(Instant::now()).is_some()
    }

    /// Whether a pass over the locks that began at this time is fresh enough for a page. It must
    /// have begun during the latest visit, since the sampler may have been idle for any length of
    /// time before that.
    pub(super) fn is_of_this_visit(&self, began: Instant) -> bool {
        self.visit.is_some_and(|visit| began >= visit.began)
    }
}

/// A page that sends no request for this long is closed or hidden.
const PAGE_SILENCE: Duration = Duration::from_secs(10);

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_page_that_returns_gets_nothing_from_its_last_visit() {
        let start = Instant::now();
        let at = |seconds| start + Duration::from_secs(seconds);
        let mut demand = Demand::default();
        demand.visit(at(0));
        demand.visit(at(9));
        assert_eq!(demand.page_open_since(at(18)), Some(at(0)));
        assert!(demand.is_of_this_visit(at(1)));
        assert_eq!(demand.page_open_since(at(19)), None);
        demand.visit(at(60));
        assert!(!demand.is_of_this_visit(at(18)));
    }
}
