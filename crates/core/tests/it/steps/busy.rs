//! Sequences at a busy lock, in which most requests take the short cuts of the scripts: newcomers
//! join behind a holder, and holders that have waited release the lock.

use proptest::bool;
use proptest::collection::vec;
use proptest::option::weighted;
use proptest::prelude::{Strategy, prop_oneof};
use proptest::sample::select;
use tenure_core::{CoolDown, Op, Policy, WaiterInfo, wire};

use super::{Move, Step, clock, fencing_token, locks, queue, tokens, ttl, with_policies, write};

/// How often a request has one of the details that rule a short cut out.
const RARE: f64 = 0.08;

pub(crate) fn sequences() -> impl Strategy<Value = Vec<Step>> {
    let step = prop_oneof![
        10 => acquire().prop_map(Step::Ask).boxed(),
        16 => release().prop_map(Step::Ask).boxed(),
        5 => queue::step().boxed(),
        2 => write::foreign().boxed(),
        1 => clock().prop_map(Step::Clock).boxed(),
    ];
    // A short cut needs a clock that has passed the last fencing token.
    let pause = prop_oneof![6 => 1..2_000_i64, 2 => 0..=2_i64, 1 => -2_000..0_i64];
    let timed = (pause, step).prop_map(|(us, step)| [Step::Clock(Move::By(us)), step]);
    with_policies(vec(timed, 4..=32).prop_map(|steps| steps.concat()))
}

/// Mostly a newcomer, and otherwise a request that differs from one in a single detail.
fn acquire() -> impl Strategy<Value = Op> {
    let waiter_info =
        (queue::entry(), weighted(RARE, queue::ticket())).prop_map(|(entry, ticket)| WaiterInfo {
            entry,
            ticket: ticket.and_then(wire::ticket),
            backdate: None,
            previous: None,
            suspect: None,
        });
    (select(tokens()), ttl(), weighted(RARE, fencing_token()), weighted(1.0 - RARE, waiter_info))
        .prop_map(|(token, ttl, proposal, waiter_info)| Op::Acquire {
            key: locks().remove(0),
            token,
            policy: Policy::default(),
            ttl,
            proposal,
            waiter_info,
        })
}

/// The same for the release of a token that has waited.
fn release() -> impl Strategy<Value = Op> {
    let entries = prop_oneof![5 => vec(queue::entry(), 1), 1 => vec(queue::entry(), 2..=3)];
    let cool_down = select(tokens()).prop_map(|token| CoolDown { token, ms: 1 });
    let details =
        (bool::weighted(RARE), weighted(RARE, cool_down), weighted(RARE, fencing_token()));
    (select(tokens()), entries, details).prop_map(
        |(token, entries, (leave_tombstone, cool_down, fencing_token))| Op::Release {
            key: locks().remove(0),
            token,
            policy: Policy::default(),
            entries,
            leave_tombstone,
            cool_down,
            fencing_token,
            timeouts: None,
        },
    )
}
