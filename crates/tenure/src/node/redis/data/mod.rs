//! The connections for guarded reads and commits. They are apart from the links, so data delays no
//! renewal, and its errors and delays do not count against a server.
//!
//! * Small requests that are queued together leave as one *batch*, which shares a write and the
//!   server's fsync. A connection carries one batch at a time, so later calls take another.
//! * A large request goes alone. So does the repeat of a read whose reply was too large for a batch.
//! * Each reply of the script names its request. A server's own error does not, so no reply counts
//!   before the whole batch is answered.
//! * With `?replicas=N`, one `WAIT` follows a batch that has only commits.
//! * Nothing is resent here that may have run: the caller decides that.

mod connection;
mod pool;
mod request;

pub(super) use self::pool::DataPool;
pub(crate) use self::request::{DataAttempt, DataReply, DataRequest};
