//! Detects forked children, which have their parent's memory and none of its threads.

use super::process_mark;

/// Identifies a process, so that a forked child can tell that it is not its parent.
///
/// The process id does not distinguish a child from its parent, since a child in its own PID
/// namespace may have the same one. On Linux the kernel wipes a marked page in every child, however
/// it was forked. Elsewhere, and on kernels before 4.14, the process id must do.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Process(u64);

impl Process {
    /// The current process.
    pub(crate) fn current() -> Self {
        Self(process_mark().unwrap_or_else(|| std::process::id().into()))
    }

    /// Whether this is still the current process.
    pub(crate) fn is_current(self) -> bool {
        self == Self::current()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_process_is_itself_on_every_thread() {
        let process = Process::current();
        let others: Vec<_> = (0..8).map(|_| std::thread::spawn(Process::current)).collect();
        for other in others {
            assert_eq!(other.join().unwrap(), process);
        }
        assert!(process.is_current());
    }
}
