//! The *prompt*: further input for a server that has stalled behind a blocking command.
//!
//! Valkey 9.0 and 9.1 can leave a command unprocessed that follows `WAIT` or `XREAD` in a pipeline.
//! That happens if its bytes arrive in two parts, the second while the connection is blocked
//! (valkey-io/valkey#4531). Any further input makes the server go on. So a connection that has the
//! blocking command's reply, and is still missing a later one at [`due_time`], sends one prompt.
//!
//! Valkey 9.0.6 and 9.1.2 have the fix, and need no prompt. This module can go once their earlier
//! releases are no longer supported.

use std::time::Duration;

use bytes::BytesMut;
use tenure_core::Timestamp;

use super::resp;
use crate::clock;

/// When to prompt a server whose reply to a blocking command has just arrived.
pub(super) fn due_time() -> Timestamp {
    clock::now() + DELAY
}

/// Appends the prompt. It changes nothing and is answered at once, and the caller must skip that
/// reply.
pub(super) fn write(out: &mut BytesMut) {
    resp::encode(out, &[b"WAIT", b"0", b"1"]);
}

/// How long the replies behind that of a blocking command may take. They usually arrive with it.
pub(super) const DELAY: Duration = Duration::from_millis(5);
