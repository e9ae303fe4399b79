//! One state of the model: three nodes and the attempts.

use std::rc::Rc;

use tenure_core::{Attempt, Confirmation, FencingToken, Held, TtlLeft, Vote, wire};

/// A last number; 0 means none. The model uses small ones.
pub(crate) type Number = u8;

/// The smallest number of nodes with which one may fail.
pub(crate) const NODES: usize = 3;

#[derive(Clone, Debug)]
pub(crate) struct QuorumState {
    pub(crate) nodes: [NodeRow; NODES],
    pub(crate) attempts: Vec<ModelAttempt>,
    /// How often a node may still lose its data.
    pub(crate) losses: u8,
}

/// The data of a node, in compact form, and what clients know about the node.
#[derive(Clone, Debug, Default)]
pub(crate) struct NodeRow {
    pub(crate) owner: Option<u8>,
    pub(crate) last: Number,
    /// Set if the node has lost its data and was not repaired yet.
    pub(crate) quarantine: Option<Quarantine>,
}

/// The state of a node that has lost its data.
#[derive(Clone, Debug, Default)]
pub(crate) struct Quarantine {
    /// The attempts that the node may have granted before and that have not ended, one bit each. In
    /// reality, the delay is the longest time that they can take.
    pub(crate) delay: u8,
    /// The nodes whose last number was read, one bit each, and the largest of these numbers.
    pub(crate) read: u8,
    pub(crate) largest: Number,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum AttemptPhase {
    Idle,
    Asking,
    Holding,
    /// The attempt failed or was released, or its client crashed. Its keys may expire or be
    /// released at any time.
    Over,
}

/// One attempt.
#[derive(Clone, Debug)]
pub(crate) struct ModelAttempt {
    pub(crate) phase: AttemptPhase,
    /// The real attempt, until it has an outcome.
    pub(crate) machine: Option<Rc<Attempt>>,
    pub(crate) lines: [NodeTraffic; NODES],
    /// The number that it returned.
    pub(crate) number: Option<Number>,
    /// The attempts that had returned before it began, one bit each.
    pub(crate) earlier: u8,
    /// The number that its releases write.
    pub(crate) leaves: Number,
}

/// The messages between an attempt and a node.
#[derive(Clone, Debug, Default)]
pub(crate) struct NodeTraffic {
    pub(crate) ask: LockRequest,
    /// One for each round.
    pub(crate) confirms: [Confirm; 2],
    /// The node was in quarantine when it was asked, so it never counts for this attempt.
    pub(crate) tainted: bool,
}

/// The state of the request for the lock.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) enum LockRequest {
    #[default]
    None,
    /// In transit.
    Sent,
    /// The attempt no longer waits for it, but it may still be executed.
    Late,
    /// Executed. The reply is in transit.
    Replied(NodeReply),
    /// Finished. For the flaws, with the number of a grant whose reply arrived.
    Done(Number),
}

/// The state of the confirmation of a number.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) enum Confirm {
    /// Not requested, or finished.
    #[default]
    None,
    Sent(Number),
    Late(Number),
    Replied(NodeReply),
}

/// A reply, or none.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum NodeReply {
    /// The lock is granted or confirmed, with this number.
    Ours(Number),
    Gone,
    /// Another client holds the lock.
    Other,
    Nothing,
}

impl NodeReply {
    pub(crate) fn vote(self) -> Vote {
        match self {
            Self::Ours(last) => Vote::Granted(token(last)),
            Self::Other => Vote::Refused { held: other(), last_fencing_token: None },
            Self::Gone | Self::Nothing => Vote::Unknown,
        }
    }

    pub(crate) fn confirmation(self) -> Option<Confirmation> {
        match self {
            Self::Ours(last) => Some(Confirmation::Ours(token(last))),
            Self::Gone => Some(Confirmation::Gone),
            Self::Other => Some(Confirmation::Other(other())),
            Self::Nothing => None,
        }
    }
}

/// The identity of the other holder does not matter to an attempt.
fn other() -> Held {
    wire::held(wire::holder(b"x"), TtlLeft::Never)
}

/// Numbers from here on are far ahead of the nodes' clocks, and of all smaller numbers.
pub(crate) const FAR: Number = 128;

pub(crate) fn token(number: Number) -> FencingToken {
    let far = if number < FAR { 0 } else { FAR_US };
    FencingToken::new(u64::from(number) + far).expect("a number")
}

pub(crate) fn number(token: FencingToken) -> Number {
    let number = token.get();
    let near = if number < FAR_US { number } else { number - FAR_US };
    Number::try_from(near).expect("small numbers")
}

/// Ten hours.
const FAR_US: u64 = 36_000_000_000;

impl QuorumState {
    pub(crate) fn new(attempts: u8, last: [Number; NODES], losses: u8) -> Self {
        let idle = ModelAttempt {
            phase: AttemptPhase::Idle,
            machine: None,
            lines: Default::default(),
            number: None,
            earlier: 0,
            leaves: 0,
        };
        Self {
            nodes: last.map(|last| NodeRow { last, ..NodeRow::default() }),
            attempts: vec![idle; attempts.into()],
            losses,
        }
    }
}
