//! Reports of timeouts, and the tickets of newcomers under overload. Bob holds the lock.

use tenure_core::{Glance, Source, Timeouts};

use super::*;
use crate::node::answer;
use crate::steps::{DRAWS, DRAWS_MS, OTHERS, OVERLOAD, WASTED};

type Member = (u64, Vec<u8>);

/// The last digit of an overload's end.
const OVERLOADED: u64 = 8;

const NOW_MS: u64 = NOW / 1_000;

/// An overload ends at a whole 10 ms, so this much of a wait of a second remains, and of the longest.
const SECOND: u64 = 997;
const LONGEST: u64 = 4_997;

fn ends(left_ms: u64, digit: u64) -> Member {
    (TOMBSTONES + NOW_MS + left_ms + digit, OVERLOAD.to_vec())
}

/// The last report came so long ago.
fn draws(ago_ms: u64) -> Member {
    (TOMBSTONES + NOW_MS + DRAWS_MS - ago_ms, DRAWS.to_vec())
}

fn wasted(count: u64) -> Member {
    (TOMBSTONES + NOW_MS / 10 * 10 + count, WASTED.to_vec())
}

/// Waiters that have not drawn.
fn waiters(count: u64) -> Vec<Member> {
    let waiter = |i: u64| wire::token(i.into(), &HolderLabel::default());
    (0..count).map(|i| waits(NOW - 100 + i, &waiter(i), live(1))).collect()
}

fn keys(parts: &[&[Member]]) -> [Seen; 3] {
    let mut members = parts.concat();
    members.sort();
    let queue = if members.is_empty() { nothing() } else { queue(&members, EXTRA + 500) };
    [token(&theirs(), 500), fence(NOW - 7, 5_000), queue]
}

/// Alice's release with a report.
fn report(count: u32, wait_ms: u64) -> Op {
    let mut op = release();
    if let Op::Release { entries, timeouts, .. } = &mut op {
        entries.push(entry(live(0)));
        *timeouts = Some(Timeouts { count, longest_wait: Duration::from_millis(wait_ms) });
    }
    op
}

/// An undo beside these waiters, and the members of the overload before and after it.
fn undo(
    name: &'static str,
    waiting: &[Member],
    before: &[Member],
    op: Op,
    after: &[Member],
) -> Case {
    let reply = released(Release::Other(bob()));
    Case(name, keys(&[waiting, before]), op, reply, keys(&[waiting, after]), vec![])
}

/// A token whose first digits decide its head start.
fn drawing(digits: u128) -> Token {
    wire::token(digits << 112, &HolderLabel::default())
}

/// The ticket that is so many milliseconds before now.
const fn ahead(ms: u64) -> u64 {
    (NOW_MS - ms) * 1_000
}

fn join_as(newcomer: &Token, backdate_us: Option<u64>) -> Op {
    let mut op =
        join(WaiterInfo { backdate: backdate_us.map(Duration::from_micros), ..first_time() });
    if let Op::Acquire { token, .. } = &mut op {
        *token = newcomer.clone();
    }
    op
}

fn told(ticket: u64, position: u64, spread_ms: Option<u64>) -> Reply {
    Reply::Queued {
        held: held(bob(), Some(500)),
        ticket: wire::ticket(ticket).unwrap(),
        position,
        last_fencing_token: Some(fencing_token(NOW - 7)),
        spread: spread_ms.map(Duration::from_millis),
    }
}

#[test]
fn a_crowd_begins_and_prolongs_an_overload() {
    let waiting = waiters(1);
    let row = |name, before: &[_], op, after: &[_]| undo(name, &waiting, before, op, after);
    let begun = |left_ms| [ends(left_ms, OVERLOADED), draws(0)];
    let earlier = |left_ms| [ends(left_ms, OVERLOADED), draws(500)];
    check(&[
        row("it begins", &[], report(8, 1_000), &begun(SECOND)),
        row("any larger count", &[], report(u32::MAX, 1_000), &begun(SECOND)),
        row("five seconds at most", &[], report(8, 60_000), &begun(LONGEST)),
        row("it goes on", &earlier(7), report(8, 1_000), &begun(SECOND)),
        row("a short wait shortens nothing", &earlier(SECOND), report(8, 20), &begun(SECOND)),
        row("a mark with another digit", &[ends(LONGEST, 9)], report(8, 1_000), &begun(SECOND)),
    ]);
}

#[test]
fn a_crowds_mark_outlasts_its_only_entry() {
    let [lock, fencing_token, _] = keys(&[]);
    let marks = queue(&[ends(SECOND, OVERLOADED), draws(0)], EXTRA);
    check(&[Case(
        "the queue gets a TTL again",
        keys(&[&[waits(5, &ours(), live(0))]]),
        report(8, 1_000),
        released(Release::Other(bob())),
        [lock, fencing_token, marks],
        vec![],
    )]);
}

/// Otherwise each report would put their turn off, and a crowd would starve other libraries.
#[test]
fn a_crowds_report_keeps_the_turn_of_other_libraries() {
    let turn = [(NOW + 100_000, OTHERS.to_vec())];
    let before = keys(&[&[waits(5, &ours(), live(0))], &turn]);
    let after = keys(&[&turn, &[ends(SECOND, OVERLOADED), draws(0)]]);
    let reply = released(Release::Other(bob()));
    check(&[Case("its only entry leaves", before, report(8, 1_000), reply, after, vec![])]);
}

#[test]
fn a_waiter_that_leaves_changes_no_count() {
    let waiting = waiters(20);
    let row = |name, marks: &[_], op| undo(name, &waiting, marks, op, marks);
    check(&[
        row("on a healthy lock", &[], report(1, 1_000)),
        row("after two wasted grants", &[wasted(2)], report(7, 1_000)),
        row("under overload", &[ends(7, OVERLOADED), draws(500), wasted(3)], report(1, 1_000)),
        row("without a report", &[wasted(2)], finished()),
    ]);
}

/// Alice's release after a wait, without a report.
fn finished() -> Op {
    let mut op = report(1, 0);
    if let Op::Release { timeouts, .. } = &mut op {
        *timeouts = None;
    }
    op
}

#[test]
fn three_wasted_grants_in_a_row_begin_an_overload() {
    let row = |name, before: &[Member], op, after: &[Member]| {
        let sorted = |members: &[Member]| {
            let mut members = members.to_vec();
            members.sort();
            if members.is_empty() { nothing() } else { queue(&members, 70_000) }
        };
        let before = sorted(&[before, &[waits(5, &carol(), live(1))]].concat());
        let [lock, fencing_token] = served(&carol());
        Case(
            name,
            [token(&ours(), 500), fence(7, 5_000), before],
            op,
            Reply::Released(Released { release: Release::Released(alice()), next: Next::Waiter }),
            [lock, fencing_token, sorted(after)],
            vec![grant(1, &carol())],
        )
    };
    let begun = [wasted(3), ends(SECOND, OVERLOADED), draws(0)];
    check(&[
        row("the first", &[], report(1, 1_000), &[wasted(1)]),
        row("the second", &[wasted(1)], report(1, 1_000), &[wasted(2)]),
        row("the third", &[wasted(2)], report(1, 1_000), &begun),
        row("the fourth", &[wasted(3)], report(1, 1_000), &begun),
        row("a finished hold ends the row", &[wasted(2)], finished(), &[]),
        row("but not the overload", &begun, finished(), &begun[1..]),
    ]);
}

#[test]
fn an_overload_ends_with_its_queue() {
    let overload = [ends(SECOND, OVERLOADED), draws(0), wasted(3)];
    let last = waits(5, &ours(), live(0));
    let turn = (NOW + 100_000, OTHERS.to_vec());
    let row = |name, waiting: &[_]| {
        let reply = released(Release::Other(bob()));
        Case(name, keys(&[waiting, &overload]), report(1, 1_000), reply, keys(&[]), vec![])
    };
    check(&[
        row("the last waiter leaves", std::slice::from_ref(&last)),
        row("only a turn is left", &[last.clone(), turn]),
    ]);
}

#[test]
fn a_newcomer_draws_only_under_overload() {
    // Its multiple is the logarithm of 2.
    let newcomer = drawing(0x7fff);
    let row = |name, mark: Member, ticket, spread_ms| {
        let before = [mark, draws(0)];
        let after = keys(&[&before, &[waits(ticket, &newcomer, live(0))]]);
        let op = join_as(&newcomer, None);
        Case(name, keys(&[&before]), op, told(ticket, 0, spread_ms), after, vec![])
    };
    let ended = (ends(7, OVERLOADED).0 - 10, OVERLOAD.to_vec());
    check(&[
        row("overloaded", ends(SECOND, OVERLOADED), ahead(691), Some(SECOND)),
        row("a mark with a lower digit", ends(SECOND, 7), NOW, None),
        row("a mark with a higher digit", ends(SECOND, 9), NOW, None),
        row("the overload has ended", ended, NOW, None),
        row("the clock has stepped back", ends(LONGEST + 10, OVERLOADED), NOW, None),
    ]);
}

#[test]
fn no_newcomer_overtakes_a_waiter_of_56_seconds() {
    let luckiest = drawing(0);
    let overload = [ends(LONGEST, OVERLOADED), draws(0)];
    let ticket = ahead(55_418);
    let row = |name, waited_ms, position| {
        let patient = [waits(ahead(waited_ms), &carol(), live(1))];
        let after = keys(&[&overload, &patient, &[waits(ticket, &luckiest, live(0))]]);
        let reply = told(ticket, position, Some(LONGEST));
        Case(name, keys(&[&overload, &patient]), join_as(&luckiest, None), reply, after, vec![])
    };
    check(&[row("within the bound", 55_000, 0), row("beyond it", 55_500, 1)]);
}

#[test]
fn a_draw_takes_the_last_waiter_along_unless_it_has_drawn() {
    let newcomer = drawing(0x7fff);
    let overload = [ends(SECOND, OVERLOADED), draws(0)];
    let row = |name, ticket, moved_to, position| {
        let last = |ticket| [waits(ticket, &carol(), live(1))];
        let after = keys(&[&overload, &last(moved_to), &[waits(ahead(691), &newcomer, live(0))]]);
        let reply = told(ahead(691), position, Some(SECOND));
        Case(
            name,
            keys(&[&overload, &last(ticket)]),
            join_as(&newcomer, None),
            reply,
            after,
            vec![],
        )
    };
    check(&[
        row("one that joined before the overload", NOW - 1, ahead(690), 0),
        row("one that has drawn", ahead(5), ahead(5), 0),
        row("one that is further ahead", NOW - 900_000, NOW - 900_000, 1),
    ]);
}

#[test]
fn a_patient_caller_neither_draws_nor_is_taken_along() {
    let patient = drawing(0xffff);
    let earlier = wire::token(u128::MAX, &HolderLabel::default());
    let before = [ends(SECOND, OVERLOADED), draws(0), waits(NOW - 1, &earlier, live(1))];
    let row = |name, newcomer: &Token, ticket, position| {
        let after = keys(&[&before, &[waits(ticket, newcomer, live(0))]]);
        let reply = told(ticket, position, Some(SECOND));
        Case(name, keys(&[&before]), join_as(newcomer, None), reply, after, vec![])
    };
    check(&[
        row("it joins at the end", &patient, NOW, 1),
        row("it stays where it is", &drawing(0x7fff), ahead(691), 0),
    ]);
}

#[test]
fn a_client_may_place_its_caller_before_now() {
    let writer = drawing(0);
    let patient = drawing(0xffff);
    let row = |name, caller: &Token, before: &[_], ticket, spread_ms, after: &[_]| {
        let after = keys(&[after, &[waits(ticket, caller, live(0))]]);
        let op = join_as(caller, Some(20_001));
        Case(name, keys(&[before]), op, told(ticket, 0, spread_ms), after, vec![])
    };
    let overload = [ends(SECOND, OVERLOADED), draws(5)];
    check(&[
        row("exactly, without overload", &writer, &[], NOW - 20_001, None, &[]),
        row("without a second draw", &writer, &overload, ahead(20), Some(SECOND), &overload),
        row("exactly, if patient", &patient, &overload, NOW - 20_001, Some(SECOND), &overload),
    ]);
}

#[test]
fn a_head_start_is_not_shown_as_waiting_time() {
    let waiting = [waits(ahead(9_000), &carol(), live(1)), waits(NOW - 7, &dave(), live(2))];
    let overload = [ends(SECOND, OVERLOADED), draws(0)];
    for kind in ServerKind::ALL {
        let mut node = Node::start(kind);
        let _listeners = Listeners::start(&node.server);
        for (marks, of_first) in [(&overload[..], None), (&[], Some(9_000_456))] {
            node.reset();
            put(&mut node, &keys(&[&waiting, marks]));
            let Ok(Reply::Inspected(found)) = node.ask(&inspect()) else { panic!("{kind}") };
            let times: Vec<_> = found.waiters.iter().map(|it| found.waiting_for(it)).collect();
            assert_eq!(
                times,
                [of_first, Some(7)].map(|us| us.map(Duration::from_micros)),
                "{kind}"
            );
            assert_eq!(found.waiting, Some(2), "{kind}");
            assert_eq!(glance(&mut node), found, "{kind}: a listing");
        }
    }
}

fn glance(node: &mut Node) -> tenure_core::Inspection {
    let mut glance = Glance::new(lock(), false);
    while !glance.is_complete() {
        let mut commands = Vec::new();
        glance.ask(NOW, &mut |words| commands.push(words.iter().map(|it| it.to_vec()).collect()));
        glance.read(&mut node.pipeline(&commands).into_iter().map(answer).map(Ok)).unwrap();
    }
    glance.finish(NOW, Source::Primary).inspection
}
