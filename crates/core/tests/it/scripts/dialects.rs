//! Servers that are nearly Redis, emulated by a wrapper around the commands of each script.

use tenure_core::{Op, ReadRecord, RecordName, Reply};
use tenure_testkit::ServerKind;

use super::{acquire, inspect, lock, release, renew};
use crate::node::Node;

/// Kvrocks answers `GETRANGE` of a missing key with nil, and Dragonfly answers `TIME` with numbers.
const WRAPPER: &str = "local real = redis
local function wrapped(call)
  return function(name, ...)
    if name == 'GETRANGE' and real.call('EXISTS', (...)) == 0 then return false end
    local reply = call(name, ...)
    if name == 'TIME' then return {tonumber(reply[1]), tonumber(reply[2])} end
    return reply
  end
end
local redis = {call = wrapped(real.call), pcall = wrapped(real.pcall)}
redis.error_reply = real.error_reply
";

#[test]
fn nil_for_a_missing_key_and_a_clock_in_numbers_change_no_reply() {
    let read_record = Op::ReadRecord(ReadRecord { key: lock(), name: RecordName::last() });
    let ops = [read_record, inspect(), renew(900), acquire(900), renew(900), release(), release()];
    let replies = |prefix: &str| -> Vec<Reply> {
        let mut node = Node::start(ServerKind::any());
        node.load(|script| format!("{prefix}{}", script.text));
        ops.iter().chain(&ops).map(|op| node.ask(op).unwrap()).collect()
    };
    assert_eq!(replies(WRAPPER), replies(""));
}
