//! The faults of the network.

use std::time::Duration;

/// The current faults.
#[derive(Debug, Default)]
pub(super) struct Rules {
    pub(super) request_delay: Duration,
    pub(super) reply_delay: Duration,
    pub(super) black_hole: bool,
    /// Connections with numbers up to this one deliver nothing.
    pub(super) silenced: u64,
    /// Connections with numbers up to this one are reset at their next request.
    pub(super) forgotten: u64,
    pub(super) dropping: Dropping,
}

/// Which replies are dropped.
#[derive(Debug, Default)]
pub(super) enum Dropping {
    #[default]
    None,
    All,
    Next {
        left: usize,
        cut: bool,
    },
}

/// The direction of data.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Direction {
    Request,
    Reply,
}

/// Data in transit.
#[derive(Debug)]
pub(super) enum Chunk {
    Bytes(Vec<u8>),
    End,
}

/// What to do with a chunk that is due.
pub(super) enum Fate {
    Forward,
    Swallow,
    SwallowAndCut,
}

impl Rules {
    /// Whether this connection delivers nothing.
    pub(super) fn swallows(&self, id: u64) -> bool {
        self.black_hole || id <= self.silenced
    }

    /// The current delay in this direction.
    pub(super) fn delay(&self, direction: Direction) -> Duration {
        match direction {
            Direction::Request => self.request_delay,
            Direction::Reply => self.reply_delay,
        }
    }

    /// Decides what to do with a chunk that is due, and counts it.
    pub(super) fn fate(&mut self, id: u64, direction: Direction, chunk: &Chunk) -> Fate {
        let Chunk::Bytes(bytes) = chunk else { return Fate::Forward };
        if direction == Direction::Request {
            return if id <= self.forgotten { Fate::SwallowAndCut } else { Fate::Forward };
        }
        match &mut self.dropping {
            Dropping::None => Fate::Forward,
            Dropping::All => Fate::Swallow,
            Dropping::Next { .. } if bytes.first() == Some(&b'>') => Fate::Forward,
            Dropping::Next { left: 0, .. } => Fate::Forward,
            Dropping::Next { left, cut } => {
                *left -= 1;
                if *left == 0 && *cut { Fate::SwallowAndCut } else { Fate::Swallow }
            }
        }
    }
}
