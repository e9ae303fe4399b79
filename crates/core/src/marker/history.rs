//! Detects whether a server has been a replica since its marker was written, so that a primary's
//! data may have replaced its locks.
//!
//! A new `master_replid` alone does not show that: a backup, a first replica and an expired backlog
//! change it too. A promotion sets `master_replid2`, but an expired backlog clears it again. So the
//! check also compares the server's count of the bytes that it has received as a replica.

use super::Marker;

/// The key of the marker's receipt, which records how many bytes a former replica has received. It
/// matches the pattern `tenure:*` of the documented permissions, and is in the marker's slot.
pub(crate) const RECEIPT_KEY: &str = "tenure:{tenure:marker}:receipt";

/// What a server reports about its past as a replica. The default is a server that reports nothing.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
#[expect(clippy::exhaustive_structs, reason = "what the rule compares")]
pub struct ReplicaHistory<'a> {
    /// `master_replid2` of `INFO replication`: the id that the server had before its promotion.
    pub second_replid: &'a str,
    /// `total_net_repl_input_bytes` of `INFO stats`, which Redis 6 does not have.
    pub received_bytes: Option<u64>,
    /// The string at [`ReplicaHistory::RECEIPT_KEY`].
    pub receipt: Option<&'a [u8]>,
}

impl ReplicaHistory<'_> {
    /// The key of the *receipt*, which holds the marker's `replid`, and how many bytes the server
    /// had received as a replica when that id was written to the marker. Only a former replica has
    /// a receipt. No lock may use the key.
    ///
    /// The receipt is not a field of the marker, since the wire format gives a marker at most nine
    /// fields, and a client treats a server with any other marker as closed.
    pub const RECEIPT_KEY: &'static [u8] = RECEIPT_KEY.as_bytes();

    /// Whether the server has received no replication data since this marker was written. The
    /// server must not have restarted in between.
    pub(super) fn has_received_nothing_since(&self, marker: &Marker) -> bool {
        let is_receipt = |text: String| self.receipt == Some(text.as_bytes());
        self.received_bytes == Some(0) || self.receipt_for(&marker.replid).is_some_and(is_receipt)
    }

    /// The receipt to write beside a marker with this id, if the server has received anything.
    pub(super) fn receipt_for(&self, replid: &str) -> Option<String> {
        match self.received_bytes {
            None | Some(0) => None,
            Some(bytes) => Some(format!("{replid} {bytes}")),
        }
    }
}
