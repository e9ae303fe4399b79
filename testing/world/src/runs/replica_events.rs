//! The steps of a plan with changing replicas. `churn.rs` draws them and carries them out.

/// What happens to a primary's replicas. `nth` picks one of those that the primary lists.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Churn {
    Join,
    /// A migration tool begins to follow the primary, and acknowledges each write at once.
    JoinTool,
    Leave {
        nth: usize,
    },
    /// The plan goes on while the fault lasts, so that faults overlap.
    Fail {
        nth: usize,
        fault: ReplicaFault,
        ms: u64,
    },
    /// The primary ends the connections of its replicas.
    ResetLinks,
    FailOver {
        nth: usize,
        cause: Cause,
        noticed_ms: u64,
    },
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum ReplicaFault {
    Lag { lag_ms: u64 },
    Freeze,
    Isolate,
    Restart,
}

/// Why a primary is replaced.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Cause {
    Operator,
    Crash {
        loses_host: bool,
    },
    /// It is cut off from its successor, but not from its clients.
    Partition {
        keeps_replica: bool,
    },
}
