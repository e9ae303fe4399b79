//! What an attempt knows about one node.

use super::Vote;
use crate::{Confirmation, FencingToken, Held, Holder, TtlLeft};

/// What an attempt knows about one node. Model checkers use this state to compare attempts.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub struct NodeState {
    pub(super) vote: Option<Vote>,
    /// The largest fencing token that the node reported while we held the lock there.
    fencing_token: Option<FencingToken>,
    /// Whether our key has vanished from this node after a grant, or a confirmation found another
    /// holder there.
    lost: bool,
    /// The other holder that the node reported in its answer to a confirmation.
    taken: Option<Held>,
    /// Whether the node has yet to be asked for a confirmation.
    pub(super) to_confirm: bool,
    /// The number of confirmations that were requested and are not answered yet.
    pub(super) unanswered: u8,
}

impl NodeState {
    /// The node's vote, if there is one.
    #[must_use]
    pub const fn vote(&self) -> Option<&Vote> {
        self.vote.as_ref()
    }

    /// Records a vote. Only a missing or unknown vote can change.
    pub(super) fn record_vote(&mut self, vote: Vote) {
        if !matches!(self.vote, None | Some(Vote::Unknown)) {
            return;
        }
        if let Vote::Granted(fencing_token) = vote {
            self.is_ours(fencing_token);
        }
        self.vote = Some(vote);
    }

    /// Records the answer to a confirmation; `None` if there was none.
    pub(super) fn confirmed(&mut self, answer: Option<Confirmation>) {
        self.unanswered = self.unanswered.saturating_sub(1);
        match answer {
            Some(Confirmation::Ours(fencing_token)) => self.is_ours(fencing_token),
            // Mark our key as lost only if the node has reported it before. Otherwise the request
            // that sets the key may still arrive.
            Some(Confirmation::Gone) => self.lost |= self.fencing_token.take().is_some(),
            Some(Confirmation::Other(held)) => {
                (self.fencing_token, self.lost, self.taken) = (None, true, Some(held));
            }
            Some(Confirmation::Faulty(_)) | None => {}
        }
    }

    /// Records that we hold the lock on this node with this fencing token. Fencing tokens only grow
    /// while we hold the lock, so the largest is the latest.
    fn is_ours(&mut self, fencing_token: FencingToken) {
        if !self.lost {
            self.fencing_token = self.fencing_token.max(Some(fencing_token));
        }
    }

    /// The node's fencing token, if we hold the lock there.
    pub(super) fn fencing_token(&self) -> Option<FencingToken> {
        self.fencing_token
    }

    /// The current holder, if the node named one.
    pub(super) fn refusal(&self) -> Option<&Held> {
        match &self.vote {
            Some(Vote::Refused { held, .. }) => Some(held),
            _ => self.taken.as_ref(),
        }
    }

    /// Returns the other holder that this node reported, if any.
    pub(super) fn refuser(&self) -> Option<Refuser<'_>> {
        let fencing_token = match &self.vote {
            Some(Vote::Refused { last_fencing_token, .. }) => *last_fencing_token,
            _ => None,
        };
        Some(Refuser { holder: &self.refusal()?.holder, fencing_token })
    }

    /// Whether the node's vote is still outstanding.
    pub(super) fn is_open(&self) -> bool {
        self.vote.is_none() && !self.lost && self.fencing_token.is_none()
    }

    /// Whether the node may still confirm that we hold the lock there.
    pub(super) fn may_confirm(&self) -> bool {
        !self.lost && self.refusal().is_none() && (self.to_confirm || self.unanswered > 0)
    }

    /// Whether to ask this node to confirm `fencing_token`: it may still have our key, and has not
    /// reported that fencing token yet.
    pub(super) fn can_be_asked(&self, fencing_token: FencingToken) -> bool {
        !self.lost && self.refusal().is_none() && self.fencing_token != Some(fencing_token)
    }
}

/// The holder that a node named when it refused, with its fencing token if the node reported one.
pub(super) struct Refuser<'a> {
    holder: &'a Holder,
    fencing_token: Option<FencingToken>,
}

impl Refuser<'_> {
    /// Whether two refusals may name the same holder. Holders of other libraries have no fencing
    /// tokens, so only their values are compared.
    pub(super) fn may_be(&self, other: &Self) -> bool {
        let differ =
            self.fencing_token.zip(other.fencing_token).is_some_and(|(one, other)| one != other);
        self.holder == other.holder && (self.holder.is_foreign() || !differ)
    }
}

/// Returns the refusal whose expiry could first leave a majority of nodes free. `spare` is the
/// number of nodes that a majority can do without. `None` if at most that many refused.
pub(super) fn last_to_end<'a>(
    refusals: impl Iterator<Item = &'a Held>,
    spare: usize,
) -> Option<&'a Held> {
    let mut refusals: Vec<_> = refusals.collect();
    let end = |held: &&Held| match held.ttl_left {
        TtlLeft::Ends(left) => (false, Some(left)),
        TtlLeft::Never => (true, None),
    };
    refusals.sort_by_key(end);
    let must_end = refusals.len().checked_sub(spare + 1)?;
    refusals.get(must_end).copied()
}
