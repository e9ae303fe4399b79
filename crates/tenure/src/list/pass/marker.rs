//! Checks whether a server of a quorum may have forgotten locks, using read commands and no script.

use tenure_core::{
    Closure, Eligibility, MARKER_KEY, Marker, MarkerCheck, MarkerFound, MarkerMode, ReplicaHistory,
    ServerIdentity, Ttl, script::Answer,
};

use super::time::wall_us;
use crate::{
    clock,
    error::{NodeError, NodeErrorKind},
    node::{Pipeline, PlainConnection, info_field},
};

/// Checks the server's marker. Returns the reason why the server may have forgotten a lock with at
/// most this TTL that is still held, or `None` if it has forgotten none.
pub(super) async fn forgetfulness(
    plain: &mut PlainConnection,
    max_ttl: Ttl,
) -> Result<Option<NodeError>, NodeError> {
    let mut commands = Pipeline::default();
    commands.push(&[b"GETRANGE", MARKER_KEY, b"0", LAST_BYTE]);
    commands.push(&[b"GETRANGE", ReplicaHistory::RECEIPT_KEY, b"0", LAST_BYTE]);
    commands.push(&[b"INFO"]);
    commands.push(&[b"TIME"]);
    let replies = plain.ask_all(commands).await?;
    let [marker, receipt, info, time] = replies.as_slice() else {
        return Err(NodeError::new(plain.name(), NodeErrorKind::Protocol));
    };
    let found = match marker {
        Err(error_text) if error_text.starts_with("WRONGTYPE") => MarkerFound::OtherType,
        Err(error_text) => return Ok(Some(plain.refusal(error_text))),
        Ok(_) => bytes_of(marker).map_or(MarkerFound::Nothing, MarkerFound::Text),
    };
    let info = bytes_of(info).and_then(|info| str::from_utf8(info).ok()).unwrap_or_default();
    let history = ReplicaHistory {
        second_replid: info_field(info, "master_replid2").unwrap_or_default(),
        received_bytes: info_field(info, "total_net_repl_input_bytes").and_then(|n| n.parse().ok()),
        receipt: bytes_of(receipt),
    };
    // If the user may not run `INFO`, trust the replication id that the marker itself records. A
    // server that restarts empty has no marker at all. If the marker is out of date, the next
    // request for a lock notices that and marks the server as closed.
    let recorded = bytes_of(marker).and_then(Marker::read);
    let replid = recorded.as_ref().map(|marker| marker.replid.as_str());
    let identity = ServerIdentity {
        replid: info_field(info, "master_replid").or(replid).unwrap_or_default().to_owned(),
        has_second_replid: history.second_replid.bytes().any(|digit| digit != b'0'),
        run_id: info_field(info, "run_id").unwrap_or_default().to_owned(),
    };
    let check = MarkerCheck {
        span_ms: u64::try_from(MarkerCheck::span(max_ttl).as_millis())
            .unwrap_or(u64::MAX)
            .min(Ttl::MAX_MS - 1),
        client_ms: clock::node_time().wall_us / 1_000,
        database: plain.address().database.into(),
        is_durable: plain.address().durable,
        mode: MarkerMode::Peek,
    };
    let verdict = check.verdict(found, Some(&identity), &history, wall_us(Some(time)) / 1_000);
    Ok(match verdict.eligibility {
        Eligibility::Eligible | Eligibility::Opened => None,
        Eligibility::Closed(Closure::Forgetful(_, left)) => {
            Some(NodeError::new(plain.name(), NodeErrorKind::Restarted).eligible_in(left))
        }
        Eligibility::Closed(_) => Some(NodeError::new(plain.name(), NodeErrorKind::MarkerUnusable)),
    })
}

/// Returns the string in a reply, unless it is empty, which is how a missing key reads.
fn bytes_of(reply: &Result<Answer, String>) -> Option<&[u8]> {
    match reply {
        Ok(Answer::Bytes(bytes)) if !bytes.is_empty() => Some(bytes),
        _ => None,
    }
}

/// The end offset for `GETRANGE`, which is beyond the end of every marker and receipt.
const LAST_BYTE: &[u8] = b"1023";
