//! The services of `docs/contributing/services.md`, for the Go client's test of them.

use std::fmt::Write as _;

use tenure_testkit::{Emulation, Kvrocks, Service};

/// All services, which run until this is dropped.
pub(crate) struct Services {
    emulations: Vec<Emulation>,
    kvrocks: Option<Kvrocks>,
}

impl Services {
    pub(crate) fn start() -> Self {
        let emulations = Service::ALL.iter().map(Service::start).collect();
        Self { emulations, kvrocks: Kvrocks::start() }
    }

    /// A line for each: its name, its URL, and a word of the expected error, separated by tabs.
    pub(crate) fn listed(&self) -> String {
        let mut lines = String::new();
        for (service, emulation) in Service::ALL.iter().zip(&self.emulations) {
            let refusal = service.level.err().or(service.refusal_of_go).unwrap_or_default();
            _ = writeln!(lines, "{}\t{}\t{refusal}", service.name, emulation.proxy.url());
        }
        if let Some(kvrocks) = &self.kvrocks {
            _ = writeln!(lines, "the real Kvrocks\t{}\t", kvrocks.address().url());
        }
        lines
    }
}
