//! The connections for guarded reads and commits. They are separate from the links, which carry
//! lock requests. So data delays no renewal, and its errors and delays do not make a server look
//! unhealthy.
//!
//! * Small requests that are queued together leave as one *batch*, which shares a write and the
//!   server's fsync. A connection carries one batch at a time, so later calls take another.
//! * All connections to a server together carry at most 64 requests at a time, or more if the
//!   server is far away. `?max_guarded_calls=N` replaces that limit.
//! * A large request is sent alone. A read whose reply is too large for a batch is sent again,
//!   alone.
//! * Each reply of the script contains its request's id, but an error from the server itself does
//!   not, and could be matched to the wrong request. So no reply is delivered before the whole
//!   batch is answered.
//! * If replicas must confirm, commits form batches of their own, and one `WAIT` follows each.
//! * An early read may *stand by*: it waits at the server, behind `XREAD BLOCK` on its lock's bell.
//!   It then has a connection to itself, but never the pool's only one.
//! * Nothing is resent here that may have run: the caller decides that.

mod attempt;
mod connection;
mod early_read;
mod pool;
mod reply;
mod request;
mod standbys;

pub(super) use self::pool::{DataPool, Place};
pub(crate) use self::{attempt::DataAttempt, reply::DataReply, request::DataRequest};
