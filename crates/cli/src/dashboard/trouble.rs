//! Why locks cannot be read or acquired, in parts that the page can put into its own language.

use std::time::Duration;

use tenure::{
    doctor::{Part, Phrase},
    error::{ListError, NodeError},
};
use tenure_core::FenceFault;

use super::obstacle::Obstacle;
use crate::{duration::seconds, failure::chain, json::Object};

/// Why a pass over the locks has failed, wholly or in part.
#[derive(Debug)]
pub(super) enum Trouble {
    Failed(ListError),
    /// The pass has not ended within this time.
    Silence(Duration),
}

impl Trouble {
    /// The whole explanation in English.
    pub(super) fn message(&self) -> String {
        match self {
            Self::Failed(error) => chain(error),
            Self::Silence(limit) => {
                format!("the servers did not answer within {}", seconds(*limit))
            }
        }
    }

    pub(super) fn causes(&self) -> Vec<Object> {
        match self {
            Self::Failed(ListError::Incomplete { errors, .. }) => {
                errors.iter().map(of_server).collect()
            }
            Self::Failed(_) => Vec::new(),
            Self::Silence(_) => vec![without_parts("silence")],
        }
    }
}

pub(super) fn of_server(error: &NodeError) -> Object {
    of_phrase(&Phrase::from(error))
}

pub(super) fn of_obstacle(obstacle: &Obstacle) -> Object {
    without_parts(match obstacle {
        Obstacle::Data(_) => "data_at_key",
        Obstacle::Fault(FenceFault::Queue) => "data_at_queue_key",
        Obstacle::Fault(FenceFault::Exhausted) => "no_fencing_token_left",
        Obstacle::Fault(_) => "data_at_fence_key",
    })
}

/// The ID of a phrase, and its parts by their names. A part is a string, or another phrase.
pub(super) fn of_phrase(phrase: &Phrase) -> Object {
    let parts = phrase.parts().iter().fold(Object::new(), |all, (name, part)| match part {
        Part::Phrase(inner) => all.with(name, of_phrase(inner)),
        verbatim => all.with(name, verbatim.to_string()),
    });
    Object::new().with("id", phrase.id()).with("parts", parts)
}

/// A phrase that only the dashboard uses.
fn without_parts(id: &str) -> Object {
    Object::new().with("id", id).with("parts", Object::new())
}
