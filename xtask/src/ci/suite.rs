//! What a row of the table of suites says.

use super::cost::Cost;
use crate::command::CommandFailure;
use crate::invocation::Invocation;

/// A check, a set of tests, or a build that others need.
#[derive(Debug)]
pub(super) struct Suite {
    /// `GROUP:NAME`, or one word.
    pub(super) name: &'static str,
    pub(super) tier: Tier,
    /// The seconds of CPU that it may take in a fresh clone.
    pub(super) budget: u64,
    /// The suites that must have passed. They stand earlier in the table.
    pub(super) needs: &'static [&'static str],
    /// The files whose change can affect it, besides those of the suites that it needs.
    pub(super) reads: &'static [Paths],
    pub(super) load: Load,
    pub(super) run: fn(Invocation<'_>) -> Result<(), CommandFailure>,
}

/// Beginnings of paths. One that starts with `!` takes files out of this list.
pub(super) type Paths = &'static [&'static str];

/// Which runs include a suite. Any suite also runs by its name.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Tier {
    /// Every run begins with these, and ends if one fails.
    First,
    /// Every run.
    Ordinary,
    /// Every run, but with `--since` only if a file of its own `reads` has changed. Its builds take
    /// long, so a change to what it needs is checked by the whole run before a merge.
    Merge,
    /// The gate, and every run once a file of its own `reads` differs from the last release's. It
    /// lints code whose dependencies take much longer to analyse than the code itself.
    Changed,
    /// The gate, and `--since` if a file of its own `reads` has changed. It rarely fails otherwise.
    Seldom,
    /// Only a run in which another suite needs it.
    Build,
    /// `--full`, which a release must pass.
    Gate,
    /// Only the scheduled workflow.
    Weekly,
}

/// How a suite uses the host, and so what may run beside it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Load {
    /// It compiles in `target/debug`, which cargo locks. Other suites wait for the result.
    Builds,
    /// It compiles Go, of which only one build runs at a time. Other suites wait for the result.
    BuildsGo,
    /// It needs only processor time, and takes what the others leave.
    Busy,
    /// It mostly waits for servers and programs, in real time.
    Waits,
    /// It also runs in real time, but keeps the processors busy. It would hold up cargo's builds,
    /// and so all suites that need those, and therefore starts after them.
    Computes,
    /// It also runs in real time, but starts so much that no other such suite fits beside it.
    Crowds,
    /// Any other work on the host would be a fault that it has not planned.
    Alone,
}

impl Suite {
    /// Whether `name` is that of the suite, of its group, or of its tier.
    pub(super) fn answers_to(&self, name: &str) -> bool {
        match name {
            "gate" => matches!(self.tier, Tier::Changed | Tier::Seldom | Tier::Gate),
            "weekly" => self.tier == Tier::Weekly,
            _ => self.name == name || self.name.split(':').next() == Some(name),
        }
    }

    pub(super) fn is_over_budget(&self, cost: Cost) -> bool {
        cost.cpu.as_secs() > self.budget
    }

    pub(super) fn claims_any(&self, paths: &[String]) -> bool {
        paths.iter().any(|path| self.claims(path))
    }

    /// A claim on a page includes its translation.
    pub(super) fn claims(&self, path: &str) -> bool {
        let original = path.replace("zh-CN/", "").replace(".zh-CN", "");
        self.reads.iter().any(|paths| contains(paths, &original))
    }
}

fn contains(paths: Paths, path: &str) -> bool {
    let mut exceptions = paths.iter().filter_map(|start| start.strip_prefix('!'));
    paths.iter().any(|start| path.starts_with(start))
        && !exceptions.any(|start| path.starts_with(start))
}
