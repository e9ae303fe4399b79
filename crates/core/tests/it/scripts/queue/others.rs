//! The turns of other libraries, whose clients poll and have no place in the queue.

use tenure_core::{Poll, PollAnswer, Released};

use super::*;
use crate::steps::OTHERS;

/// What stands for them in the queue: with a place, or until a time in milliseconds.
fn others(score: u64) -> (u64, Vec<u8>) {
    (score, OTHERS.to_vec())
}

/// One of them was seen holding the lock so many milliseconds ago.
fn seen(age_ms: u64) -> (u64, Vec<u8>) {
    (TOMBSTONES + NOW / 1_000 - age_ms, [b"!", OTHERS].concat())
}

fn of_others(left_ms: u64) -> Held {
    held(wire::holder(OTHERS), Some(left_ms))
}

/// The same op with this setting.
fn with(other_libraries: OtherLibraries, mut op: Op) -> Op {
    if let Op::Acquire { policy, .. } | Op::Release { policy, .. } = &mut op {
        policy.other_libraries = other_libraries;
    }
    op
}

/// Checks rows of callers that do not know whether other libraries use the lock.
fn check(cases: impl IntoIterator<Item = Case>) {
    let unknown = |case: Case| Case { 2: with(OtherLibraries::Unknown, case.2), ..case };
    super::check(&cases.into_iter().map(unknown).collect::<Vec<_>>());
}

#[test]
fn a_hand_over_plans_their_first_turn_as_the_setting_says() {
    let carol_ = || waits(NOW - 20, &carol(), live(1));
    let row = |name, setting, before: &[_], after: Seen| {
        let before = [token(&ours(), 500), fence(7, 5_000), queue(before, 70_000)];
        let reply =
            Reply::Released(Released { release: Release::Released(alice()), next: Next::Waiter });
        let [lock, fence] = served(&carol());
        let op = with(setting, release());
        Case(name, before, op, reply, [lock, fence, after], vec![grant(1, &carol())])
    };
    let planned = |after_us, pttl| queue(&[others(NOW + after_us)], pttl);
    super::check(&[
        row("after 20 s", OtherLibraries::Unknown, &[carol_()], planned(20_000_000, EXTRA)),
        row("after 100 ms", OtherLibraries::Present, &[carol_()], planned(100_000, EXTRA)),
        row("never", OtherLibraries::Absent, &[carol_()], nothing()),
        row(
            "a later hand-over does not put it off",
            OtherLibraries::Unknown,
            &[carol_(), others(NOW + 9)],
            planned(9, 70_000),
        ),
        row(
            "a caller that knows of none skips it",
            OtherLibraries::Absent,
            &[others(NOW - 30), carol_()],
            nothing(),
        ),
    ]);
}

#[test]
fn a_queue_that_has_stayed_busy_pauses_for_libraries_that_it_has_never_seen() {
    let carol_ = || waits(NOW - 8, &carol(), live(1));
    let token_ = carol().as_str().into();
    let granted = Channel::nobody();
    check([Case(
        "the release of any client",
        [token(&ours(), 500), fence(7, 5_000), queue(&[others(NOW - 9), carol_()], 70_000)],
        release(),
        Reply::Released(Released { release: Release::Released(alice()), next: Next::Others }),
        [nothing(), fence(7, 5_000), queue(&[others(TURN), carol_()], EXTRA)],
        vec![Notification::SuccessorWatch {
            to: live(1),
            token: token_,
            grant_ttl_ms: 300,
            granted,
        }],
    )]);
}

/// The turn that begins now.
const TURN: u64 = NOW / 1_000 + 300;

#[test]
fn other_libraries_get_a_turn_after_two_waiters() {
    let theirs = || text("1", 500);
    let waiter = |n: u64| waits(n, &carol(), live(usize::try_from(n % 4).unwrap()));
    let alice = |ticket| waits(ticket, &ours(), live(0));
    let row = |name, before: &[(u64, Vec<u8>)], waiter_info, position, after: &[(u64, Vec<u8>)]| {
        let keys = |queue| [theirs(), fence(7, 5_000), queue];
        let before = if before.is_empty() { nothing() } else { queue(before, 70_000) };
        let expected = queued(held(foreign(b"1"), Some(500)), waiter_info, position);
        let op =
            if waiter_info == NOW { join(first_time()) } else { join(with_ticket(waiter_info)) };
        Case(name, keys(before), op, expected, keys(queue(after, 500 + EXTRA)), vec![])
    };
    check([
        row("the first waiter", &[], NOW, 0, &[alice(NOW), others(NOW + 1), seen(0)]),
        row(
            "behind the second",
            &[waiter(5), waiter(6), waiter(7)],
            NOW,
            3,
            &[waiter(5), waiter(6), others(7), waiter(7), alice(NOW), seen(0)],
        ),
        row(
            "a newcomer does not change the turn",
            &[waiter(5), others(NOW - 9), seen(9)],
            NOW,
            1,
            &[waiter(5), others(NOW - 9), alice(NOW), seen(9)],
        ),
        row(
            "a turn that was planned before they were seen comes sooner",
            &[waiter(5), others(NOW + 9)],
            NOW,
            1,
            &[waiter(5), alice(NOW), others(NOW + 1), seen(0)],
        ),
        row(
            "the first waiter lost the lock to them again: it gets the time that they kept it",
            &[alice(5), others(NOW - 9_999), seen(9)],
            5,
            0,
            &[alice(5), others(NOW + 9_456), seen(0)],
        ),
        row(
            "a turn that has begun is over: one of them has the lock",
            &[others(TURN), alice(5), waiter(6), seen(9)],
            5,
            0,
            &[alice(5), waiter(6), others(7), seen(0)],
        ),
    ]);
}

#[test]
fn in_their_turn_the_lock_stays_free_for_them() {
    let carol_ = || waits(NOW - 8, &carol(), live(1));
    let watch = {
        let to = live(1);
        let token = carol().as_str().into();
        Notification::SuccessorWatch { to, token, grant_ttl_ms: 300, granted: Channel::nobody() }
    };
    let row = |name, before: [Seen; 2], op, release, notifications| {
        let [lock, queue_] = before;
        let reply = Reply::Released(Released { release, next: Next::Others });
        let after = [nothing(), fence(7, 5_000), queue(&[others(TURN), carol_(), seen(9)], EXTRA)];
        Case(name, [lock, fence(7, 5_000), queue_], op, reply, after, notifications)
    };
    let waiting = queue(&[others(NOW - 9), carol_(), seen(9)], 70_000);
    let begun = || queue(&[others(TURN), carol_(), seen(9)], 70_000);
    check([
        row(
            "a release begins it",
            [token(&ours(), 500), waiting],
            release(),
            Release::Released(alice()),
            vec![watch],
        ),
        row(
            "a later release does not end it",
            [nothing(), begun()],
            release(),
            Release::Free,
            vec![],
        ),
    ]);
    let free = |queue| [nothing(), fence(7, 5_000), queue];
    let behind = [others(TURN), carol_(), waits(NOW, &ours(), live(0)), seen(9)];
    check([
        Case(
            "nobody takes the lock by a try",
            free(begun()),
            acquire(1_000),
            Reply::Held(of_others(300)),
            free(queue(&[others(TURN), carol_(), seen(9)], EXTRA)),
            vec![],
        ),
        Case(
            "nor by waiting",
            free(begun()),
            join(first_time()),
            queued(of_others(300), NOW, 1),
            free(queue(&behind, 300 + EXTRA)),
            vec![],
        ),
    ]);
}

#[test]
fn a_turn_that_nobody_takes_ends_and_the_next_comes_later() {
    let over = NOW / 1_000;
    let carol_ = || waits(NOW - 4, &carol(), live(1));
    let at = |lock, fence, queue| [lock, fence, queue];
    let first = waits(NOW - 5, &ours(), live(0));
    let free = |members: &[_]| at(nothing(), fence(7, 5_000), queue(members, 70_000));
    let taken = |queue| at(token(&ours(), 10_000), fence(NOW, DAY + 10_000), queue);
    let later = others(NOW + 2_000_000);
    check([
        Case(
            "the next waiter gets the lock, and they a turn in two seconds",
            free(&[others(over), first.clone(), seen(59_999)]),
            join(with_ticket(NOW - 5)),
            granted(NOW),
            taken(queue(&[later.clone(), seen(59_999)], 70_000)),
            vec![],
        ),
        Case(
            "a shorter time if they came lately",
            free(&[others(over), first.clone(), seen(700)]),
            join(with_ticket(NOW - 5)),
            granted(NOW),
            taken(queue(&[others(NOW + 700_000), seen(700)], 70_000)),
            vec![],
        ),
        Case(
            "after a minute without them, in 20 s",
            free(&[others(over), first.clone(), seen(60_000)]),
            join(with_ticket(NOW - 5)),
            granted(NOW),
            taken(queue(&[others(NOW + 20_000_000)], 70_000)),
            vec![],
        ),
        Case(
            "a lock that is found free needs no turn for libraries that were never seen",
            free(&[others(NOW - 9), first, carol_()]),
            join(with_ticket(NOW - 5)),
            granted(NOW),
            taken(queue(&[carol_()], 70_000)),
            vec![],
        ),
        Case(
            "who comes in the meantime is before them",
            at(token(&theirs(), 500), fence(7, 5_000), queue(std::slice::from_ref(&later), 70_000)),
            join(first_time()),
            queued(held(bob(), Some(500)), NOW, 0),
            at(
                token(&theirs(), 500),
                fence(7, 5_000),
                queue(&[waits(NOW, &ours(), live(0)), later.clone()], 500 + EXTRA),
            ),
            vec![],
        ),
        Case(
            "without waiters they need no turn",
            at(token(&ours(), 500), fence(7, 5_000), queue(&[later], 70_000)),
            release(),
            released(Release::Released(alice())),
            at(nothing(), fence(7, 5_000), nothing()),
            vec![],
        ),
    ]);
}

/// They have taken the lock, and the first waiter polls.
#[test]
fn the_first_waiter_is_the_head_even_behind_their_turn() {
    let theirs = held(foreign(b"1"), Some(500));
    let row = |name, before: (u64, Vec<u8>)| {
        let members = [before, waits(NOW - 2, &ours(), live(0)), waits(NOW - 1, &carol(), live(1))];
        let keys = |left| [text("1", 500), fence(7, 5_000), queue(&members, left)];
        let poll = |token: Token, channel| Poll { key: lock(), token, entry: entry(channel) };
        let polls = Op::Poll(vec![poll(ours(), live(0)), poll(carol(), live(1))]);
        let waits = |position| PollAnswer::Waits { held: theirs.clone(), position };
        let expected = Reply::Polled(vec![waits(0), waits(1)]);
        Case(name, keys(70_000), polls, expected, keys(500 + EXTRA), vec![])
    };
    check([row("it has begun", others(TURN)), row("it is planned", others(NOW - 9))]);
}

#[test]
fn other_libraries_are_forgotten_with_the_last_waiter() {
    let keys = |queue| [token(&theirs(), 500), fence(7, 5_000), queue];
    let leave = || Op::Release {
        key: lock(),
        token: ours(),
        policy: POLICY,
        entries: vec![entry(live(0))],
        leave_tombstone: false,
        cool_down: None,
        fencing_token: None,
        timeouts: None,
    };
    let row = |name, before: &[_], after: Seen| {
        let others =
            Reply::Released(Released { release: Release::Other(bob()), next: Next::Nobody });
        Case(name, keys(queue(before, 70_000)), leave(), others, keys(after), vec![])
    };
    let begun = others(NOW / 1_000 + 10);
    let alice_ = waits(NOW - 2, &ours(), live(0));
    let carol_ = waits(NOW - 3, &carol(), live(1));
    let daves = tombstone(&dave(), 9);
    let stays = queue(&[begun.clone(), carol_.clone()], 70_000);
    check([
        row("alone", &[begun.clone(), alice_.clone()], nothing()),
        row("they were seen", &[begun.clone(), alice_.clone(), seen(5)], nothing()),
        row(
            "tombstones remain",
            &[begun.clone(), alice_.clone(), daves.clone(), seen(5)],
            queue(&[daves], 70_000),
        ),
        row("another waits", &[begun, carol_, alice_], stays),
    ]);
}
