//! The clock of a server.

use tenure_core::script::Answer;

use crate::clock;

/// Returns the time in a reply to `TIME`, in microseconds. Without a usable reply it returns this
/// host's clock, since the ACL category `+@read` does not permit that command.
pub(super) fn wall_us(reply: Option<&Result<Answer, String>>) -> u64 {
    let time = reply.and_then(|reply| microseconds(reply.as_ref().ok()?));
    time.unwrap_or_else(|| clock::node_time().wall_us)
}

fn microseconds(answer: &Answer) -> Option<u64> {
    let Answer::Array(fields) = answer else { return None };
    let [Answer::Bytes(seconds), Answer::Bytes(micros)] = fields.as_slice() else { return None };
    let number = |digits| std::str::from_utf8(digits).ok()?.parse::<u64>().ok();
    // Reject a fraction of a second that is out of range. The Envoy proxy answers `TIME` itself,
    // and puts all microseconds since 1970 in this field.
    let fraction = number(micros).filter(|micros| *micros < 1_000_000)?;
    number(seconds)?.checked_mul(1_000_000)?.checked_add(fraction)
}
