//! Servers that are nearly Redis, emulated by a wrapper around the commands of each script.

use proptest::strategy::Strategy;
use tenure_core::{Op, ReadRecord, RecordName, Reply};
use tenure_testkit::ServerKind;

use super::{acquire, inspect, lock, release, renew};
use crate::{
    node::Node,
    property::{config, seeded, try_sequences},
    steps::{self, Step},
};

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

/// Redis 7.2.0 to 7.2.4 write a Lua number with an exponent if it ends in eight zeros. Random steps
/// seldom meet such a number, so this does it to all that exceed the scripts' largest constant.
const EXPONENTS: &str = "local real = redis
local function wrapped(call)
  return function(...)
    local words = {...}
    for i, word in ipairs(words) do
      if type(word) == 'number' and word > 90000 then words[i] = string.format('%e', word) end
    end
    return call(unpack(words))
  end
end
local redis = {call = wrapped(real.call), pcall = wrapped(real.pcall)}
redis.error_reply, redis.acl_check_cmd = real.error_reply, real.acl_check_cmd
";

#[test]
fn a_server_that_writes_large_numbers_with_an_exponent_matches_the_model() {
    fn compare(node: &mut Node, steps: &impl Strategy<Value = Vec<Step>>, sequences: usize) {
        let tried = try_sequences(node, steps, seeded(0, config(sequences)));
        if let Some(difference) = tried.difference {
            panic!("{difference}");
        }
    }
    let mut node = Node::start(ServerKind::any());
    node.load(|script| format!("{EXPONENTS}{}", script.text));
    compare(&mut node, &steps::sequences(), 200);
    compare(&mut node, &steps::busy::sequences(), 20);
    compare(&mut node, &steps::shares::sequences(), 40);
    compare(&mut node, &steps::shares::quiet_sequences(), 20);
}
