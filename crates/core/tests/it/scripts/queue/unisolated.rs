//! Servers that run each call of a script by itself, so that a rival can take a free lock between
//! any two of them.

use tenure_core::Share;
use tenure_core::script::{Batch, Call};
use tenure_testkit::ServerKind;

use super::*;
use crate::node::read_batch;

/// Before the call whose number is at the key `turn`, a rival tries as a plain lock does. The key
/// `rival` says whether it has won.
const WRAPPER: &str = "local real = redis
local calls_left = tonumber(real.call('GET', 'turn'))
local function wrapped(call)
  return function(...)
    calls_left = calls_left - 1
    if calls_left == 0 then
      local has_won = real.call('SET', 'order:7', 'rival', 'NX', 'PX', 60000)
      real.call('SET', 'rival', has_won and 'won' or 'lost')
    end
    return call(...)
  end
end
local redis = {call = wrapped(real.call), pcall = wrapped(real.pcall)}
redis.error_reply = real.error_reply
";

#[test]
fn a_rival_that_takes_a_free_lock_in_the_middle_of_a_script_keeps_it() {
    let mut node = Node::start(ServerKind::any());
    node.load(|script| format!("{WRAPPER}{}", script.text));
    let mut listeners = Listeners::start(&node.server);
    let usual = [nothing(), fence(NOW - 1, 5_000), nothing()];
    let unusual = [nothing(), fence(7, 5_000), nothing()];
    let behind = |waiter| [nothing(), fence(7, 5_000), queue(&[waiter], 70_000)];
    let awaited = behind(waits(5, &carol(), live(1)));
    let own_turn = behind(waits(5, &ours(), live(0)));
    let batch = ["first", "order:7", "last"].map(|name| at(name, acquire(1_000))).to_vec();
    let cases = [
        ("the short cut", &usual, vec![acquire(1_000)]),
        ("an unusual number", &unusual, vec![acquire(1_000)]),
        ("a batch", &usual, batch.clone()),
        ("an unusual batch", &unusual, batch),
        ("the first waiter", &own_turn, vec![join(first_time())]),
        ("a hand-over by a newcomer", &awaited, vec![acquire(1_000)]),
        ("a hand-over by a release", &awaited, vec![release()]),
        ("a hand-over by force", &awaited, vec![force_release()]),
        ("the first reader", &usual, vec![as_reader(acquire(1_000))]),
        ("a hand-over by a reader", &awaited, vec![as_reader(acquire(1_000))]),
    ];
    let mut overruled = Vec::new();
    for (name, before, ops) in cases {
        let mut wins = 0;
        for turn in 1.. {
            node.reset();
            put(&mut node, before);
            node.cmd(&["SET", "turn", &turn.to_string()]);
            let reply = reply_for_the_lock(&mut node, &ops);
            node.cmd(&listeners.mark());
            let is_announced = listeners.published().iter().any(|(_, text)| text.starts_with('g'));
            listeners.received();
            let outcome = node.cmd(&["GET", "rival"]);
            let Some(outcome) = outcome.text() else { break };
            // A forced release that finds the rival's key is meant to remove it.
            let is_forced =
                matches!(reply, Reply::Released(Released { release: Release::Released(_), .. }));
            if outcome == "won" && !is_forced {
                wins += 1;
                let is_granted = matches!(reply, Reply::Granted(_) | Reply::Shared { .. });
                let is_kept = node.read_keys(&[lock()]).0[0] == text("rival", 60_000);
                if is_granted || is_announced || !is_kept {
                    overruled.push((name, turn));
                }
            }
        }
        assert!(wins > 1, "{name}: the rival has won {wins} times");
    }
    assert!(overruled.is_empty(), "{overruled:?}");
}

fn as_reader(mut op: Op) -> Op {
    if let Op::Acquire { token, .. } = &mut op {
        *token = wire::share_token(token, Share::READER);
    }
    op
}

/// Sends one op, or a batch of three whose other two locks must be granted.
fn reply_for_the_lock(node: &mut Node, ops: &[Op]) -> Reply {
    if let [op] = ops {
        return node.ask(op).unwrap();
    }
    let batch = Batch::new(ops).unwrap();
    let command = node.command(&Call::of_batch(&batch, 7));
    let mut replies = read_batch(&batch, 7, node.pipeline(&[command]).remove(0)).unwrap();
    let reply = replies.remove(1).unwrap();
    assert_eq!(replies, [Ok(granted(NOW)), Ok(granted(NOW))]);
    reply
}
