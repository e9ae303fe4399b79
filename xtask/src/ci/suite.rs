//! What a row of the table of suites says.

use crate::command::CommandFailure;
use crate::invocation::Invocation;

/// A check, a set of tests, or a build that others need.
#[derive(Debug)]
pub(super) struct Suite {
    /// `GROUP:NAME`, or one word.
    pub(super) name: &'static str,
    /// Its cost in a fresh clone on two cores, as the summary of `.ci/run` prints it. The
    /// sums have budgets.
    pub(super) seconds: u64,
    /// The suites that must have passed. They stand earlier in the table.
    pub(super) needs: &'static [&'static str],
    /// The files whose change can affect it, besides those of the suites that it needs.
    pub(super) reads: &'static [Paths],
    pub(super) load: Load,
    pub(super) run: fn(Invocation<'_>) -> Result<(), CommandFailure>,
}

/// Beginnings of paths. One that starts with `!` takes files out of this list.
pub(super) type Paths = &'static [&'static str];

/// How a suite uses the host, and so what may run beside it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Load {
    /// It compiles in `target/debug`, which cargo locks. Other suites wait for the result.
    Builds,
    /// It needs only processor time, and takes what the others leave.
    Busy,
    /// It mostly waits for servers and programs, in real time.
    Waits,
    /// It also runs in real time, but starts so much that no other such suite fits beside it.
    Crowds,
    /// Any other work on the host would be a fault that it has not planned.
    Alone,
}

impl Suite {
    /// Whether `name` is that of the suite, or of its group.
    pub(super) fn answers_to(&self, name: &str) -> bool {
        self.name == name || self.name.split_once(':').is_some_and(|(group, _)| group == name)
    }

    /// Whether it only prepares other suites, and so runs only if they need it.
    pub(super) fn is_preparation(&self) -> bool {
        self.answers_to("build")
    }

    /// Whether only `--full` includes it.
    pub(super) fn is_deep(&self) -> bool {
        self.answers_to("full")
    }

    /// Whether it tests other people's newest packages. A release of theirs can fail it at any
    /// time, so no run includes it, and only the weekly workflow names it.
    pub(super) fn is_scheduled(&self) -> bool {
        self.answers_to("newest")
    }

    pub(super) fn claims(&self, path: &str) -> bool {
        self.reads.iter().any(|paths| contains(paths, path))
    }
}

fn contains(paths: Paths, path: &str) -> bool {
    let mut exceptions = paths.iter().filter_map(|start| start.strip_prefix('!'));
    paths.iter().any(|start| path.starts_with(start))
        && !exceptions.any(|start| path.starts_with(start))
}
