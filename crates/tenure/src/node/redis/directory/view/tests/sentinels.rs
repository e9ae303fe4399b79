use std::time::Duration;

use tenure_core::topology::{Health, Monitored, Opinion};

use super::{Bench, NOTHING, at};
use crate::{
    error::NodeErrorKind,
    node::redis::directory::view::{Event, Peers, PrimaryReport, Proof, Question, Reply, View},
};

const ALL: [&str; 3] = ["a", "b", "c"];

/// The peers of one of the three sentinels. A sentinel's id is its name.
fn peers_of(sentinel: &str) -> Peers {
    let others = ALL.into_iter().filter(|other| *other != sentinel);
    peers(&others.collect::<Vec<_>>())
}

fn peers(names: &[&str]) -> Peers {
    let peer = |name: &&str| Monitored {
        address: at(name),
        id: Some((*name).to_owned()),
        health: Health::Up,
    };
    Peers::Listed(names.iter().map(peer).collect())
}

/// An answer over a new connection. A primary's run id is its name.
fn reply(epoch: u64, primary: &str, health: Health, peers: Peers) -> Reply {
    let opinion = Opinion { epoch, primary: at(primary) };
    let report = PrimaryReport { opinion, health, run_id: Some(primary.to_owned()) };
    Reply::Primary { report, peers: Some(peers), is_new_connection: true }
}

impl Bench {
    #[track_caller]
    fn names(&mut self, sentinel: &str, epoch: u64, primary: &str) {
        self.answer(sentinel, reply(epoch, primary, Health::Up, peers_of(sentinel)));
    }

    #[track_caller]
    fn names_as_down(&mut self, sentinel: &str, epoch: u64, primary: &str) {
        self.answer(sentinel, reply(epoch, primary, Health::Down, peers_of(sentinel)));
    }
}

fn new_client(listed: &[&str]) -> Bench {
    let listed: Vec<_> = listed.iter().copied().map(at).collect();
    Bench::start(|now| View::of_sentinels(now, &listed))
}

fn following() -> Bench {
    let mut bench = new_client(&ALL);
    ALL.iter().for_each(|sentinel| bench.names(sentinel, 1, "old"));
    assert_eq!(bench.take_reports(), ["old"]);
    bench
}

fn idle() -> Bench {
    let mut bench = following();
    bench.is_in_use = false;
    bench.pass_ms(5_000);
    assert_eq!(bench.asked(), NOTHING);
    bench
}

#[test]
fn the_newest_epoch_wins_and_at_equal_epochs_the_majority() {
    for (epoch, winner) in [(2, "minority"), (1, "majority")] {
        let mut bench = new_client(&ALL);
        bench.names("a", 1, "majority");
        bench.names("b", 1, "majority");
        bench.names("c", epoch, "minority");
        assert_eq!(bench.take_reports(), [winner]);
    }
}

/// The user lists "a" as "by-name", and "a" hears of another peer between its two answers. The other
/// two have just switched, so the stale primary would win a tie.
#[test]
fn a_sentinel_has_one_vote_although_its_peers_change() {
    let mut bench = new_client(&["by-name"]);
    bench.answer("by-name", reply(1, "old", Health::Up, peers(&["c"])));
    bench.answer("c", reply(1, "new", Health::Disconnected, peers_of("c")));
    bench.names("a", 1, "old");
    bench.answer("b", reply(1, "new", Health::Disconnected, peers_of("b")));
    assert_eq!(bench.take_reports(), ["new"]);
}

#[test]
fn in_a_tie_a_primary_that_is_up_wins() {
    for (down, up) in [("a", "b"), ("b", "a")] {
        let mut bench = new_client(&ALL);
        bench.names_as_down(down, 1, "dead");
        bench.names(up, 1, "alive");
        bench.fail("c", NodeErrorKind::Unreachable);
        assert_eq!(bench.take_reports(), ["alive"]);
    }
}

#[test]
fn a_new_client_waits_longer_for_a_majority_than_for_the_rest() {
    for (answers, wait_ms) in [(1, 400), (2, 50)] {
        let mut bench = new_client(&ALL);
        ALL[..answers].iter().for_each(|sentinel| bench.names(sentinel, 1, "old"));
        bench.pass_ms(wait_ms - 1);
        assert_eq!(bench.take_reports(), NOTHING);
        bench.pass_ms(1);
        assert_eq!(bench.take_reports(), ["old"]);
    }
}

#[test]
fn an_announcement_is_followed_at_once_and_earlier_answers_do_not_lead_back() {
    let mut bench = following();
    bench.pass_ms(1_000);
    bench.names("a", 1, "old");
    bench.tell("a", Event::Switched);
    bench.names("a", 2, "new");
    assert_eq!(bench.take_reports(), ["new"]);

    bench.tell("a", Event::Closed);
    bench.names("b", 1, "old");
    bench.names("c", 1, "old");
    assert_eq!(bench.take_reports(), NOTHING);

    bench.pass_ms(1_000);
    bench.names("b", 1, "old");
    assert_eq!(bench.take_reports(), NOTHING, "one sentinel may just be behind");
    bench.names("c", 1, "old");
    assert_eq!(bench.take_reports(), ["old"]);
}

#[test]
fn a_stranger_is_ignored_whatever_its_epoch() {
    let mut bench = following();
    bench.pass_ms(1_000);
    bench.answer("a", reply(9, "theirs", Health::Up, peers(&["x", "y"])));
    bench.fail("b", NodeErrorKind::Unreachable);
    bench.fail("c", NodeErrorKind::Unreachable);
    bench.pass_ms(1_000);
    assert_eq!(bench.take_reports(), NOTHING);
    assert_eq!(bench.asked(), ALL);
}

#[test]
fn a_request_after_idleness_waits_for_new_answers() {
    let mut bench = idle();
    assert!(!bench.request());
    assert!(bench.open.iter().all(|(_, ask)| ask.reconnect_after.is_some()));
    ALL.iter().for_each(|sentinel| bench.names(sentinel, 1, "old"));
    assert_eq!(bench.take_reports(), ["old"]);
    assert!(bench.request());
}

#[test]
fn requests_go_to_the_last_primary_if_no_sentinel_answers_for_a_second() {
    let mut bench = idle();
    assert!(!bench.request());
    bench.pass_ms(999);
    assert!(!bench.request());
    bench.pass_ms(1);
    assert_eq!(bench.take_reports(), ["old"]);
    assert!(bench.request());
}

#[test]
fn a_process_that_was_stopped_confirms_its_primary_before_its_timer_fires() {
    let mut bench = following();
    bench.now = bench.now + Duration::from_secs(5);
    assert!(!bench.request());
}

#[test]
fn an_idle_client_asks_one_sentinel_after_the_other_for_its_peers() {
    let mut bench = idle();
    for sentinel in ALL {
        bench.pass_ms(5_000);
        assert_eq!(bench.questions(), [Question::Peers]);
        bench.answer(sentinel, Reply::Peers(peers_of(sentinel)));
        bench.pass_ms(5_000);
    }
}

#[test]
fn an_announcement_wakes_an_idle_client_only_in_its_first_minute() {
    let mut bench = idle();
    bench.tell("a", Event::Switched);
    ALL.iter().for_each(|sentinel| bench.names(sentinel, 2, "new"));
    assert_eq!(bench.take_reports(), ["new"]);

    for _ in 0..6 {
        bench.pass_ms(10_000);
        let sentinel = bench.asked()[0].to_owned();
        bench.answer(&sentinel, Reply::Peers(peers_of(&sentinel)));
    }
    bench.tell("c", Event::Switched);
    assert_eq!(bench.asked(), NOTHING);
    assert!(!bench.view.holds_requests());
}

#[test]
fn the_run_id_is_required_only_of_a_primary_that_most_sentinels_call_down() {
    let mut bench = following();
    bench.pass_ms(1_000);
    bench.names_as_down("a", 1, "old");
    assert!(bench.view.required_proof(Some(&at("old"))).is_none());
    bench.names_as_down("b", 1, "old");
    let proof = bench.view.required_proof(Some(&at("old")));
    assert!(matches!(proof, Some(Proof::RunId(id)) if id == "old"));
}

#[test]
fn the_address_is_wrong_only_if_most_listed_sentinels_say_so() {
    let mut bench = new_client(&ALL);
    bench.fail("a", NodeErrorKind::WrongAddress);
    assert_eq!(bench.take_reports(), NOTHING);
    bench.fail("b", NodeErrorKind::WrongAddress);
    assert!(matches!(&bench.reports[..], [Err(error)] if error.is_bad_input()));

    let mut bench = new_client(&ALL[..2]);
    bench.fail("a", NodeErrorKind::WrongAddress);
    bench.fail("b", NodeErrorKind::Unreachable);
    assert!(matches!(&bench.reports[..], [Err(error)] if error.is_retryable()));
}

#[test]
fn at_most_sixteen_sentinels_are_learned_and_a_dead_one_makes_room() {
    let names: Vec<_> = (10..40).map(|number| format!("s{number}")).collect();
    let names: Vec<_> = names.iter().map(String::as_str).collect();
    let mut bench = new_client(&["a"]);
    bench.answer("a", reply(1, "old", Health::Up, peers(&names)));
    assert_eq!(bench.asked(), names[..16]);

    names[..16].iter().for_each(|name| bench.fail(name, NodeErrorKind::Unreachable));
    bench.pass_ms(1_000);
    bench.answer("a", reply(1, "old", Health::Up, peers(&["young"])));
    bench.pass_ms(1_000);
    assert!(bench.asked().contains(&"young"));
    assert_eq!(bench.asked().len(), 17);
}
