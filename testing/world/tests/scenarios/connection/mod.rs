//! Connections, and the errors of servers.

#![expect(clippy::indexing_slicing, reason = "the helpers of tests fail as the tests do")]

mod advice;
mod close;
mod close_during_work;
mod conclusions;
mod eviction;
mod frozen;
mod hostile;
mod late_answers;
mod logins;
mod messages;
mod reconnection;
mod recovery;
mod redirections;
mod refusals;
mod replies;
mod rights;
mod silence;
mod stalls;
mod testing;

use std::{fmt::Debug, time::Duration};

use tenure::error::{AcquireError, NodeError, NodeErrorKind};
use tenure_world::Instead;

/// The error of the first server in a failed acquisition.
#[track_caller]
fn node_error<T: Debug>(result: Result<T, AcquireError>) -> NodeError {
    match result {
        Err(AcquireError::NoQuorum(none)) => none.failed[0].clone(),
        other => panic!("no error of a server: {other:?}"),
    }
}

#[track_caller]
fn kind_of<T: Debug>(result: Result<T, AcquireError>) -> NodeErrorKind {
    node_error(result).kind()
}

/// What a client gets in place of a reply, each part after a pause.
type Parts = Vec<(Duration, Instead)>;

fn at_once(bytes: impl Into<Vec<u8>>) -> Parts {
    vec![(Duration::ZERO, Instead::Bytes(bytes.into()))]
}

/// These bytes, and with them the end of the connection.
fn last_words(bytes: &[u8]) -> Parts {
    vec![(Duration::ZERO, Instead::Bytes(bytes.to_vec())), (Duration::ZERO, Instead::HangUp)]
}

fn byte_by_byte(bytes: &[u8], pause: Duration) -> Parts {
    bytes.iter().map(|byte| (pause, Instead::Bytes(vec![*byte]))).collect()
}
