//! What goes wrong between one client and one server.

use super::{Direction, Packet};
use crate::time::Nanos;

/// The current faults of a route.
#[derive(Debug, Default)]
pub(crate) struct Faults {
    pub(crate) request_delay: Nanos,
    pub(crate) reply_delay: Nanos,
    /// Each request is delayed by a random part of this time.
    pub(crate) jitter: Nanos,
    /// Nothing arrives before this time.
    pub(crate) stalled_until: Nanos,
    pub(crate) is_partitioned: bool,
    pub(crate) holds_requests: bool,
    pub(crate) is_black_hole: bool,
    pub(crate) refuses: bool,
    pub(crate) drops_messages: bool,
    /// The number of replies that are still to be dropped.
    pub(crate) replies_to_drop: usize,
    /// The connection is reset with the last of them.
    pub(crate) cuts_after_drop: bool,
    pub(crate) gate: Option<Gate>,
}

/// Lets some replies and pushes pass, and then decides about the next one.
#[derive(Debug)]
pub(crate) struct Gate {
    pub(crate) pass: usize,
    pub(crate) gated: Gated,
    pub(crate) was_met: bool,
}

/// What happens to the reply at a gate; see [`Route::gate_replies`](crate::Route::gate_replies).
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Gated {
    /// The reply and everything after it wait until the route is healed.
    Held,
    /// The reply and everything after it are dropped. Healing resets the connections.
    Swallowed,
    /// The reply is dropped and its connection reset. Later connections work.
    Cut,
}

/// What becomes of a packet that is due.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Fate {
    Deliver,
    /// It stays in transit, with everything behind it.
    Hold,
    /// It is dropped, and the connection goes on.
    Drop,
    /// It is dropped, and healing resets the connection.
    Swallow,
    /// It is dropped, and the connection is reset.
    Cut,
    /// The client learns that nobody listens.
    Refuse,
}

impl Faults {
    pub(super) const fn delay(&self, direction: Direction, random: u64) -> Nanos {
        match direction {
            Direction::ToServer => self.request_delay + random % (self.jitter + 1),
            Direction::ToClient => self.reply_delay,
        }
    }

    pub(super) fn fate_of(&mut self, packet: &Packet) -> Fate {
        if self.is_partitioned {
            return Fate::Hold;
        }
        match packet {
            Packet::Open if self.refuses => Fate::Refuse,
            Packet::Open | Packet::Accepted | Packet::Refused => Fate::Deliver,
            _ if self.is_black_hole => Fate::Swallow,
            Packet::Close => Fate::Deliver,
            Packet::Request(_) if self.holds_requests => Fate::Hold,
            Packet::Request(_) => Fate::Deliver,
            Packet::Message(_) if self.drops_messages => Fate::Drop,
            Packet::Reply(_) if self.replies_to_drop > 0 => self.drop_reply(),
            Packet::Reply(_) | Packet::Message(_) | Packet::Push(_) => self.pass_gate(),
        }
    }

    const fn drop_reply(&mut self) -> Fate {
        self.replies_to_drop -= 1;
        if self.replies_to_drop == 0 && self.cuts_after_drop { Fate::Cut } else { Fate::Drop }
    }

    fn pass_gate(&mut self) -> Fate {
        let Some(gate) = &mut self.gate else { return Fate::Deliver };
        if gate.pass > 0 {
            gate.pass -= 1;
            return Fate::Deliver;
        }
        let is_first = !std::mem::replace(&mut gate.was_met, true);
        match gate.gated {
            Gated::Held => Fate::Hold,
            Gated::Swallowed => Fate::Swallow,
            Gated::Cut if is_first => Fate::Cut,
            Gated::Cut => Fate::Deliver,
        }
    }
}
