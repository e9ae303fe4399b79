//! What a lock asks for: the whole lock, a share of it, or the term of a leader.

use std::sync::Arc;

use tenure_core::{HolderLabel, Share, wire};

use crate::{
    engine::{AcquireKind, AcquireRequest},
    error::ConfigError,
};

/// What a lock asks for, as the user gave it. It is checked when a request is made.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum Mode {
    Exclusive,
    Shared {
        permits: u32,
        limit: u32,
    },
    /// The exclusive lock, for a candidate of an election. A `value` replaces the holder's label.
    Candidate {
        value: Option<Arc<str>>,
    },
}

impl Mode {
    pub(super) const READ: Self =
        Self::Shared { permits: Share::READER.permits(), limit: Share::READER.limit() };

    /// Adds the mode to a request: a share's permits and limit, or a candidate's value.
    ///
    /// # Errors
    ///
    /// [`ConfigError`] if they are invalid, or do not go with the request.
    pub(super) fn apply(&self, request: &mut AcquireRequest) -> Result<(), ConfigError> {
        match self {
            Self::Exclusive => {}
            Self::Shared { permits, limit } => {
                request.share = Some(share(*permits, *limit)?);
                refuse_min_hold(request, NO_MIN_HOLD)?;
                request.label = cut(&request.label);
            }
            // Unlike the next arm, do not refuse `min_hold`: `tenure elect` without a value accepts
            // it.
            Self::Candidate { value: None } => request.ranking.is_candidate = true,
            Self::Candidate { value: Some(value) } => {
                request.label = leader_label(value)?;
                request.ranking.is_candidate = true;
                refuse_min_hold(request, "a term ends when its leader resigns, so leave it unset")?;
            }
        }
        // When a lease is resumed, its lock token says whether it is exclusive or a share. That
        // overrides the mode of this handle.
        if let AcquireKind::Resume(token) = &request.kind {
            request.share = token.share();
            if request.share.is_some() {
                refuse_min_hold(request, NO_MIN_HOLD)?;
            }
        }
        Ok(())
    }

    /// Refuses an operation that only an exclusive lock has, if this is a share.
    ///
    /// # Errors
    ///
    /// [`ConfigError`] with the name of the operation.
    pub(super) fn require_exclusive(&self, operation: &str) -> Result<(), ConfigError> {
        if let Self::Shared { .. } = self {
            let bound = "it needs the exclusive lock, and this is a permit or a reader";
            return Err(ConfigError::setting("the operation", operation, bound));
        }
        Ok(())
    }
}

fn share(permits: u32, limit: u32) -> Result<Share, ConfigError> {
    if limit == 0 {
        return Err(ConfigError::setting("limit", limit, "it must be above zero"));
    }
    Share::new(permits, limit).ok_or_else(|| {
        let value = format!("{permits}, with a limit of {limit}");
        ConfigError::setting("permits", value, "it must be from 1 to the limit, and at most 100")
    })
}

const NO_MIN_HOLD: &str = "a permit or a reader has no minimum hold, so leave it unset";

fn refuse_min_hold(request: &AcquireRequest, why: &'static str) -> Result<(), ConfigError> {
    match request.min_hold {
        Some(least) => Err(ConfigError::setting("min_hold", format!("{least:?}"), why)),
        None => Ok(()),
    }
}

fn leader_label(value: &str) -> Result<HolderLabel, ConfigError> {
    wire::long_label(value).ok_or_else(|| {
        ConfigError::setting(
            "the leader's value",
            format!("{} bytes long", value.len()),
            "it must have at most 192 bytes, where a space, a `%` and each byte that is not \
             printable ASCII count as three",
        )
    })
}

/// Truncates a label at a character boundary, to leave room in the lock token for a share's permits
/// and limit.
fn cut(label: &HolderLabel) -> HolderLabel {
    let mut label = label.clone();
    while label.encoded().len() > MAX_SHARE_LABEL {
        let mut text = label.decoded();
        text.pop();
        label = HolderLabel::new(&text).unwrap_or_default();
    }
    label
}

/// The longest label of a share, in encoded bytes. The lock token also stores the share's permits
/// and limit, and the wire format allows at most 192 bytes for all three.
const MAX_SHARE_LABEL: usize = 176;

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_label_is_cut_between_characters_and_only_if_it_must_be() {
        let cut = |text: &str| cut(&HolderLabel::new(text).unwrap()).decoded();
        assert_eq!(cut(&"x".repeat(64)), "x".repeat(64));
        // Each of these takes nine encoded bytes.
        assert_eq!(cut(&"\u{9501}".repeat(21)), "\u{9501}".repeat(19));
    }
}
