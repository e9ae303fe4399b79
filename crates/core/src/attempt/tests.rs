//! Rounds of votes, case by case. `testing/quorum` has further cases, which Go runs too.

use super::*;
use crate::{Held, Holder, TtlLeft};

fn ttl() -> Ttl {
    Ttl::new(Duration::from_secs(10)).unwrap()
}

fn n(fencing_token: u64) -> FencingToken {
    FencingToken::new(fencing_token).unwrap()
}

fn granted(fencing_token: u64) -> Vote {
    Vote::Granted(n(fencing_token))
}

fn held(ms: u64) -> Held {
    let ttl_left = TtlLeft::Ends(Duration::from_millis(ms));
    Held { holder: Holder::from_value(b"x"), ttl_left }
}

fn refused() -> Vote {
    Vote::Refused { held: held(500), last_fencing_token: None }
}

fn at(ms: u64) -> Timestamp {
    Timestamp::from_nanos(ms * 1_000_000)
}

fn attempt(nodes: usize) -> Attempt {
    let mut attempt = Attempt::new(at(0), Quorum::new(nodes).unwrap(), ttl(), Duration::ZERO);
    let asked: Vec<_> = std::iter::from_fn(|| attempt.poll_ask()).collect();
    assert_eq!(asked, (0..nodes).map(NodeId).collect::<Vec<_>>());
    attempt
}

/// Hands in the votes one by one, at 1 ms, 2 ms and so on.
fn round(nodes: usize, votes: &[Vote]) -> Attempt {
    let mut attempt = attempt(nodes);
    for (index, vote) in votes.iter().enumerate() {
        attempt.handle_vote(at(1 + index as u64), NodeId(index), vote.clone());
    }
    attempt
}

fn confirms(attempt: &mut Attempt) -> Vec<(usize, u64)> {
    let next = || attempt.poll_confirm().map(|(node, fencing_token)| (node.0, fencing_token.get()));
    std::iter::from_fn(next).collect()
}

fn ours(fencing_token: u64) -> Option<Confirmation> {
    Some(Confirmation::Ours(n(fencing_token)))
}

fn acquired(fencing_token: u64) -> Option<Outcome> {
    Some(Outcome::Acquired(n(fencing_token)))
}

fn unknown(granted: usize, needed: usize) -> Option<Outcome> {
    Some(Outcome::Unknown { granted, needed })
}

#[test]
fn unequal_numbers_wait_for_an_equal_one_for_one_round() {
    let mut attempt = round(3, &[granted(6), granted(7)]);
    assert_eq!(attempt.poll_timer(), Some(at(4)), "the second came at 2 ms");
    assert_eq!(confirms(&mut attempt), []);
    let mut late = attempt.clone();
    attempt.handle_vote(at(3), NodeId(2), granted(6));
    assert_eq!(attempt.outcome(), acquired(6));
    late.handle_time(at(4));
    assert_eq!(confirms(&mut late), [(0, 7), (2, 7)]);
    late.handle_confirmed(at(5), NodeId(0), ours(7));
    assert_eq!(late.outcome(), acquired(7));
}

/// A confirmation counts only while the key is ours: another client may have had the fencing token.
#[test]
fn a_node_that_lost_the_key_does_not_count() {
    for (answer, expected) in [
        (Confirmation::Gone, unknown(1, 2)),
        (Confirmation::Other(held(70)), Some(Outcome::Held(held(70)))),
    ] {
        let mut attempt = round(3, &[granted(5), refused(), granted(7)]);
        assert_eq!(confirms(&mut attempt), [(0, 7)]);
        attempt.handle_confirmed(at(5), NodeId(0), Some(answer));
        assert_eq!(attempt.outcome(), expected);
        assert_eq!((attempt.holds(NodeId(0)), attempt.holds(NodeId(2))), (false, true));
    }
}

/// The third node's grant was lost, and its fencing token was above the largest that arrived.
#[test]
fn a_number_whose_reply_was_lost_may_be_larger() {
    let mut attempt = round(3, &[granted(5), granted(7), Vote::Unknown]);
    assert_eq!(confirms(&mut attempt), [(0, 7), (2, 7)]);
    attempt.handle_confirmed(at(5), NodeId(2), ours(9));
    assert_eq!(attempt.outcome(), None);
    attempt.handle_confirmed(at(6), NodeId(0), None);
    assert_eq!(confirms(&mut attempt), [(0, 9), (1, 9)]);
    attempt.handle_confirmed(at(7), NodeId(1), ours(9));
    assert_eq!(attempt.outcome(), acquired(9));
    assert_eq!(attempt.seen(), Some(n(9)));
}

#[test]
fn there_are_two_rounds_of_confirmations_and_no_third() {
    let mut attempt = round(3, &[granted(5), granted(7), Vote::Unknown]);
    for _ in 0..2 {
        assert_eq!(confirms(&mut attempt), [(0, 7), (2, 7)]);
        attempt.handle_confirmed(at(5), NodeId(0), None);
        attempt.handle_confirmed(at(5), NodeId(2), None);
    }
    assert_eq!(confirms(&mut attempt), []);
    assert_eq!(attempt.outcome(), unknown(2, 2));
}

#[test]
fn votes_are_split_when_nobody_may_have_a_majority() {
    let by_under = |name: &[u8], fencing_token| {
        let value = [b"0123456789abcdef0123456789abcdef@", name].concat();
        let held = Held { holder: Holder::from_value(&value), ttl_left: TtlLeft::Never };
        Vote::Refused { held, last_fencing_token: Some(n(fencing_token)) }
    };
    let by = |name| by_under(name, 7);
    let theirs =
        |fencing_token| Vote::Refused { held: held(1), last_fencing_token: Some(n(fencing_token)) };
    for (votes, is_split) in [
        (vec![by(b"x"), by(b"x"), by(b"x")], false),
        (vec![by(b"x"), Vote::Unknown, Vote::Unknown], false),
        (vec![by(b"x"), by(b"y")], true),
        (vec![theirs(1), theirs(2)], false),
        (vec![by(b"x"), by_under(b"x", 8)], true),
        (vec![granted(1), by(b"x"), by(b"x")], false),
        (vec![granted(1), by(b"x"), Vote::Unknown], true),
        (vec![granted(1), by(b"x"), by_under(b"x", 8)], true),
        (vec![by(b"x"), by_under(b"x", 8), by(b"x")], false),
        (vec![granted(1), Vote::Unknown, Vote::Unknown], false),
        (vec![Vote::Unknown; 3], false),
    ] {
        assert_eq!(round(3, &votes).is_split(), is_split, "{votes:?}");
    }
}

/// With three nodes one refusal may remain, so the second lease to end is the one to wait for.
#[test]
fn the_reported_refusal_is_the_one_whose_end_frees_a_majority() {
    let refused = |ms| Vote::Refused { held: held(ms), last_fencing_token: Some(n(ms)) };
    let attempt = round(3, &[refused(900), refused(100)]);
    assert_eq!(attempt.outcome(), Some(Outcome::Held(held(100))));
    let never = Held { holder: Holder::from_value(b"y"), ttl_left: TtlLeft::Never };
    let forever = Vote::Refused { held: never.clone(), last_fencing_token: None };
    assert_eq!(round(1, &[forever]).outcome(), Some(Outcome::Held(never)));
    assert_eq!(attempt.seen(), Some(n(900)), "the next attempt proposes more");
}

#[test]
fn grants_that_arrive_after_the_validity_do_not_count() {
    // 10 s less 1 % less 2 ms.
    for (ms, expected) in [(9_897, acquired(1)), (9_898, Some(Outcome::TooLate))] {
        let mut attempt = attempt(1);
        attempt.handle_vote(at(ms), NodeId(0), granted(1));
        assert_eq!(attempt.outcome(), expected);
        assert_eq!(attempt.poll_undo(), Some(NodeId(0)));
    }
    // Confirmations cannot change the outcome, so there is no need to wait for them.
    let mut attempt = round(3, &[granted(5), refused(), granted(7)]);
    assert_eq!(confirms(&mut attempt), [(0, 7)]);
    assert_eq!(attempt.poll_timer(), Some(at(9_898)));
    let mut silent = attempt.clone();
    attempt.handle_confirmed(at(9_898), NodeId(0), ours(7));
    assert_eq!(attempt.outcome(), Some(Outcome::TooLate));
    silent.handle_time(at(9_898));
    assert_eq!((silent.outcome(), silent.poll_timer()), (Some(Outcome::TooLate), None));
}

#[test]
fn a_grant_with_too_little_left_does_not_count() {
    let wanted = Duration::from_millis(9_000);
    let mut attempt = Attempt::new(at(0), Quorum::ONE, ttl(), wanted);
    let node = attempt.poll_ask().unwrap();
    attempt.handle_vote(at(898), node, granted(1));
    assert_eq!(attempt.outcome(), Some(Outcome::TooLate));
}

#[test]
fn all_but_those_that_refused_are_undone() {
    let mut attempt = round(3, &[granted(1), refused(), Vote::Unknown]);
    let undone: Vec<_> = std::iter::from_fn(|| attempt.poll_undo()).collect();
    assert_eq!(undone, [NodeId(0), NodeId(2)]);
    // A node that was asked and has not answered needs an undo too; a node that was not asked does
    // not.
    let mut attempt = Attempt::new(at(0), Quorum::new(3).unwrap(), ttl(), Duration::ZERO);
    let asked = attempt.poll_ask();
    assert_eq!((attempt.poll_undo(), attempt.poll_undo()), (asked, None));
}

#[test]
fn an_outcome_is_final_and_late_grants_are_reported() {
    let mut attempt = round(1, &[Vote::Unknown]);
    attempt.handle_vote(at(2), NodeId(0), granted(1));
    assert_eq!(attempt.outcome(), unknown(0, 1));
    assert_eq!((attempt.holds(NodeId(0)), attempt.poll_undo()), (true, Some(NodeId(0))));
    let mut attempt = round(3, &[granted(7), granted(7)]);
    assert!(!attempt.holds(NodeId(2)));
    attempt.handle_vote(at(5), NodeId(2), granted(9));
    assert_eq!(attempt.outcome(), acquired(7));
    assert!(attempt.holds(NodeId(2)), "it belongs to the lease");
    assert_eq!(attempt.seen(), Some(n(9)), "what a release may leave behind");
    assert_eq!(confirms(&mut attempt), []);
}

#[test]
fn a_vote_is_final() {
    let mut attempt = round(3, &[refused()]);
    attempt.handle_vote(at(2), NodeId(0), granted(1));
    assert!(!attempt.holds(NodeId(0)));
    attempt.handle_vote(at(2), NodeId(7), granted(1));
    assert_eq!(attempt.outcome(), None);
}
