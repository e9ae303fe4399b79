//! Why locks cannot be read or acquired, in parts that the page can put into its own language.

use std::{error::Error as _, time::Duration};

use tenure::error::{ListError, NodeError};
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
            Self::Silence(_) => vec![cause("Silence", None, None)],
        }
    }
}

/// Describes the failure of one server. `summary` is how English texts that quote the failure
/// begin.
pub(super) fn of_server(error: &NodeError) -> Object {
    let kind = format!("{:?}", error.kind());
    cause(&kind, Some(error.node()), error.source().map(chain))
        .with("is_store", error.is_store())
        .with("summary", error.to_string())
}

pub(super) fn of_obstacle(obstacle: &Obstacle) -> Object {
    let kind = match obstacle {
        Obstacle::Data(_) => "DataAtKey",
        Obstacle::Fault(FenceFault::Queue) => "DataAtQueueKey",
        Obstacle::Fault(FenceFault::Exhausted) => "NoFencingTokenLeft",
        Obstacle::Fault(_) => "DataAtFenceKey",
    };
    cause(kind, None, None)
}

/// `words` are those of the server or the system, which the page quotes and does not translate.
fn cause(kind: &str, node: Option<&str>, words: Option<String>) -> Object {
    Object::new().with("kind", kind).with("node", node).with("words", words)
}
