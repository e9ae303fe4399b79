//! The list of releases. `docs/contributing/compatibility.md` says how to add one.

use std::path::PathBuf;
use std::{env, fs};

use tenure_testkit::workspace_dir;

/// All releases, the oldest first.
pub(crate) const RELEASES: [Release; 12] = [
    Release {
        commit: "7f74ce7",
        store_layout: 1,
        // docs/contributing/early-releases.md has an upgrade step for each of these.
        withdrawn: &[
            // Variants that name the key now, or have a `Loss` in place of a `LossReason`.
            "AcquireError::Config",
            "AcquireError::EngineStopped",
            "ExtendError::Config",
            "ExtendError::EngineStopped",
            "ExtendError::NotHeld",
            "InspectError::Config",
            "InspectError::EngineStopped",
            "ReleaseError::Config",
            "ReleaseError::EngineStopped",
            "ReleaseError::NotHeld",
            "RevalidateError::EngineStopped",
            "RevalidateError::NotHeld",
            "RunError::Lost::reason",
            "Lease::ensure_held",
            "LockGuard::ensure_held",
            "blocking::LockGuard::ensure_held",
            // Other fields, or more of them.
            "AcquireError::TimedOut can be built",
            "Held can be built",
            "Inspection can be built",
            "Inspection::waiting",
            "KeyError::Reserved can be built",
            "KeyError::Reserved::suffix",
            "RunError::Lost can be built",
            "Waiter can be built",
            // Renamed.
            "tenure_node_news_total",
            "tenure_untold_total",
            "tenure.node.clock_jumped",
            "tenure.node.young",
        ],
        edits_of_examples: &[("RunError::Lost { reason,", "RunError::Lost { loss: reason,")],
    },
    Release { commit: "cb1315d", store_layout: 2, withdrawn: &[], edits_of_examples: &[] },
    Release { commit: "dde96b7d", store_layout: 2, withdrawn: &[], edits_of_examples: &[] },
    Release { commit: "a829bdd8", store_layout: 2, withdrawn: &[], edits_of_examples: &[] },
    Release { commit: "4e649d77", store_layout: 2, withdrawn: &[], edits_of_examples: &[] },
    Release { commit: "456d52ee", store_layout: 2, withdrawn: &[], edits_of_examples: &[] },
    Release { commit: "94d47586", store_layout: 2, withdrawn: &[], edits_of_examples: &[] },
    Release { commit: "01336f27", store_layout: 2, withdrawn: &[], edits_of_examples: &[] },
    Release { commit: "74934f87", store_layout: 2, withdrawn: &[], edits_of_examples: &[] },
    Release { commit: "87965c7b", store_layout: 2, withdrawn: &[], edits_of_examples: &[] },
    Release { commit: "275c49c6", store_layout: 2, withdrawn: &[], edits_of_examples: &[] },
    Release { commit: "53792404", store_layout: 2, withdrawn: &[], edits_of_examples: &[] },
];

/// These are not the first with their wire format or store layout, and the latest release stores
/// every kind of data that they store. Each build takes a minute, so only `full:compat` runs their
/// commands and Go clients.
const ONLY_IN_THE_FULL_RUN: [&str; 9] = [
    "dde96b7d", "a829bdd8", "4e649d77", "456d52ee", "94d47586", "01336f27", "74934f87", "87965c7b",
    "275c49c6",
];

/// Today's clients share a store with those of this layout. They migrate an older one.
const OLDEST_SHARED_STORE_LAYOUT: u32 = 2;

/// A commit that users have.
#[derive(Debug)]
pub(crate) struct Release {
    pub(crate) commit: &'static str,
    store_layout: u32,
    /// What today's version does not offer: items, which are not frozen, metrics and events.
    pub(crate) withdrawn: &'static [&'static str],
    /// The upgrade steps that its examples need for that: a text, and its replacement.
    pub(crate) edits_of_examples: &'static [(&'static str, &'static str)],
}

impl Release {
    pub(crate) fn named(commit: &str) -> Result<&'static Self, String> {
        let found = RELEASES.iter().find(|release| release.commit == commit);
        found.ok_or_else(|| format!("add {commit} to testing/system/src/releases/list.rs first"))
    }

    /// The releases whose commands run beside today's.
    pub(crate) fn checked() -> impl Iterator<Item = &'static Self> {
        let is_full = env::var_os("TENURE_TEST_ALL_RELEASES").is_some();
        RELEASES.iter().filter(move |it| is_full || !ONLY_IN_THE_FULL_RUN.contains(&it.commit))
    }

    /// Whether this is the release of `commit`, or a later one.
    pub(crate) fn is_at_least(&self, commit: &str) -> bool {
        let position = |commit| RELEASES.iter().position(|release| release.commit == commit);
        position(self.commit) >= Some(position(commit).expect("the commit of a release"))
    }

    /// The number of earlier releases.
    pub(super) fn position(&self) -> usize {
        RELEASES.iter().take_while(|release| release.commit != self.commit).count()
    }

    /// Whether it has `tenure once` and `tenure init`.
    pub(crate) fn has_once_and_init(&self) -> bool {
        self.is_at_least("cb1315d")
    }

    /// Whether it has semaphores and readers.
    pub(crate) fn has_shares(&self) -> bool {
        self.is_at_least("dde96b7d")
    }

    /// Whether it has `tenure once --cron`.
    pub(crate) fn has_calendars(&self) -> bool {
        self.is_at_least("dde96b7d")
    }

    /// Whether it has Sentinel, clusters of several shards and `?replicas=N`.
    pub(crate) fn has_topologies(&self) -> bool {
        self.is_at_least("dde96b7d")
    }

    /// Whether it has `tenure dashboard`.
    pub(crate) fn has_dashboard(&self) -> bool {
        self.is_at_least("dde96b7d")
    }

    pub(crate) fn shares_store(&self) -> bool {
        self.store_layout >= OLDEST_SHARED_STORE_LAYOUT
    }

    /// Where its sources and its command are kept between runs.
    pub(crate) fn dir(&self) -> PathBuf {
        work_dir().join(self.commit)
    }

    /// Its files, as `git archive` gives them.
    pub(crate) fn source(&self) -> PathBuf {
        self.dir().join("source")
    }

    /// The directory of the programs that use what this release introduced.
    pub(crate) fn frozen(&self) -> PathBuf {
        workspace_dir().join("testing/system/frozen").join(self.commit)
    }

    /// The text of its `api.rs`.
    pub(crate) fn frozen_api(&self) -> Result<String, String> {
        let path = self.frozen().join("api.rs");
        fs::read_to_string(&path).map_err(|error| {
            format!("{}: {error}; run `cargo xtask compat freeze {}`", path.display(), self.commit)
        })
    }
}

/// The directory of everything that this program builds.
pub(crate) fn work_dir() -> PathBuf {
    workspace_dir().join("target/compat")
}
