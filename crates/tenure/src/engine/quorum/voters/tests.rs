//! Why a node is ineligible, and for how long.

use std::{cell::RefCell, rc::Rc, sync::Arc, time::Duration};

use tenure_core::{Closure, Eligibility, MarkerCause, Timestamp, Ttl};

use super::record::{VoterRecord, ahead_us, record_instances};
use crate::{
    error::NodeErrorKind,
    node::{Link, ServerInstance},
};

/// A node that only knows its server instance, and gets no requests.
#[derive(Debug)]
struct Known {
    name: Arc<str>,
    instance: RefCell<Option<Rc<ServerInstance>>>,
}

impl Link for Known {
    fn instance(&self) -> Option<Rc<ServerInstance>> {
        self.instance.borrow().clone()
    }
}

/// Nodes `a`, `b` and so on, with their records.
fn nodes(count: u8, is_durable: bool) -> (Vec<Rc<Known>>, Vec<VoterRecord>) {
    let name = |index| char::from(b'a' + index).to_string().into();
    let known = |index| Rc::new(Known { name: name(index), instance: RefCell::default() });
    let nodes: Vec<_> = (0..count).map(known).collect();
    let record = |node: &Rc<Known>| {
        VoterRecord::new(&node.name, Rc::clone(node) as Rc<dyn Link>, 0, is_durable)
    };
    let records = nodes.iter().map(record).collect();
    (nodes, records)
}

fn at(ms: u64) -> Timestamp {
    Timestamp::from_nanos(ms * 1_000_000)
}

fn runs(node: &Known, id: &str, is_later: bool) {
    let id = (!id.is_empty()).then(|| id.into());
    node.instance.replace(Some(Rc::new(ServerInstance { id, is_later })));
}

/// Why the node is ineligible at second `now` for a lock with a TTL of up to `longest` seconds.
fn reason(record: &mut VoterRecord, now: u64, longest: u64) -> Option<NodeErrorKind> {
    let longest = Ttl::new(Duration::from_secs(longest)).unwrap();
    record.judge(at(now), longest).err().map(|error| error.kind())
}

const SAME: Option<NodeErrorKind> = Some(NodeErrorKind::SameServer);

fn closed(cause: MarkerCause) -> Eligibility {
    Eligibility::Closed(Closure::Forgetful(cause, Duration::from_millis(24_300)))
}

#[test]
fn the_error_says_why_and_until_when() {
    let longest = Ttl::new(Duration::from_secs(30)).unwrap();
    for (cause, error_text, hint) in [
        (MarkerCause::New, "it is new, or its data", "`tenure init`,"),
        (MarkerCause::Changed, "it has another identity", "`tenure init --reopen`,"),
    ] {
        let (_, mut records) = nodes(1, false);
        let error = records[0].marked(longest, closed(cause)).unwrap_err();
        let why = std::error::Error::source(&error).unwrap().to_string();
        assert!(why.starts_with(error_text) && why.contains(hint), "{why}");
        assert!(why.contains("; it will grant locks in 24.3 s, or"), "{why}");
        // The marker shows no restart, and `?durable=yes` opens no server that is closed.
        assert!(!why.contains("restart") && !why.contains("durable"), "{why}");
        assert_eq!(error.votes_in(), Some(Duration::from_millis(24_300)));
        assert_eq!(error.kind(), NodeErrorKind::Restarted);
        assert!(error.is_retryable() && error.may_be_applied() && error.node() == "a");
        assert!(records[0].marked(longest, Eligibility::Eligible).is_ok());
    }
}

#[test]
fn a_server_that_cannot_be_judged_never_votes_by_itself() {
    let (_, mut records) = nodes(1, false);
    let longest = Ttl::new(Duration::from_secs(30)).unwrap();
    for (closure, kind) in [
        (Closure::Hidden, NodeErrorKind::NoPermission),
        (Closure::Unusable, NodeErrorKind::MarkerUnusable),
    ] {
        let error = records[0].marked(longest, Eligibility::Closed(closure)).unwrap_err();
        assert_eq!((error.kind(), error.votes_in()), (kind, None));
        assert!(!error.is_retryable() && error.may_be_applied());
    }
}

#[test]
fn of_two_addresses_of_one_server_the_first_counts() {
    let (nodes, mut records) = nodes(3, true);
    for (node, id) in nodes.iter().zip(["one", "two", "one"]) {
        runs(node, id, false);
    }
    record_instances(&mut records);
    let counted = |records: &[VoterRecord]| {
        records.iter().map(|record| record.is_counted().is_ok()).collect::<Vec<_>>()
    };
    assert_eq!(counted(&records), [true, true, false]);
    assert_eq!(reason(&mut records[2], 0, 10), SAME);
    // Now it is a separate server.
    runs(&nodes[2], "three", true);
    record_instances(&mut records);
    assert_eq!(counted(&records), [true, true, true]);
}

/// It may have voted already in an attempt that is still running.
#[test]
fn of_two_addresses_the_one_known_first_counts() {
    let (nodes, mut records) = nodes(2, true);
    runs(&nodes[1], "one", false);
    record_instances(&mut records);
    runs(&nodes[0], "one", false);
    record_instances(&mut records);
    assert_eq!(reason(&mut records[0], 0, 10), SAME);
    assert_eq!(reason(&mut records[1], 0, 10), None);
    // The other address now leads elsewhere.
    runs(&nodes[1], "two", true);
    record_instances(&mut records);
    record_instances(&mut records);
    assert_eq!(reason(&mut records[0], 0, 10), None);
}

#[test]
fn servers_that_hide_their_run_ids_count_as_different() {
    let (nodes, mut records) = nodes(2, false);
    nodes.iter().for_each(|node| runs(node, "", false));
    record_instances(&mut records);
    assert!(records.iter().all(|record| record.is_counted().is_ok()));
}

#[test]
fn a_server_whose_clock_stepped_is_ineligible_even_with_its_keys() {
    let (nodes, mut records) = nodes(1, true);
    runs(&nodes[0], "one", false);
    record_instances(&mut records);
    records[0].clock.observe(at(0), at(0), 50_000_000);
    records[0].clock.observe(at(1_000), at(1_000), 91_000_000);
    assert_eq!(reason(&mut records[0], 11_101, 10), Some(NodeErrorKind::ClockStepped));
    assert_eq!(reason(&mut records[0], 11_102, 10), None);
}

/// The address now leads to another host, whose clock was not stepped.
#[test]
fn the_clock_of_another_server_instance_is_not_compared() {
    for (is_another, ineligible) in [(false, Some(NodeErrorKind::ClockStepped)), (true, None)] {
        let (nodes, mut records) = nodes(1, true);
        runs(&nodes[0], "one", false);
        record_instances(&mut records);
        records[0].clock.observe(at(0), at(0), 50_000_000);
        if is_another {
            runs(&nodes[0], "two", true);
        }
        record_instances(&mut records);
        records[0].clock.observe(at(1_000), at(1_000), 91_000_000);
        assert_eq!(reason(&mut records[0], 1_000, 10), ineligible);
    }
}

#[test]
fn one_wrong_clock_of_three_changes_no_proposal() {
    for wrong_us in [0, 3_600_000_000] {
        let (_, mut records) = nodes(3, false);
        let clocks = [50_000, wrong_us, 51_000];
        for (record, wall_us) in records.iter_mut().zip(clocks) {
            record.clock.observe(at(0), at(0), wall_us);
        }
        let ahead = ahead_us(&records).unwrap();
        assert!((50_000..=51_000).contains(&ahead), "{ahead}");
    }
}
