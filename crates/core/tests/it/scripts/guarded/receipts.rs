//! A second copy of a commit gets the reply of the first, and changes nothing.

use std::time::Duration;

use tenure_core::{Reply, TouchReceipt, Ttl};

use super::*;
use crate::scripts::{release, theirs};

#[test]
fn a_second_copy_changes_nothing_even_after_the_lease_has_ended() {
    while_held(|node| {
        let commit = Guarded::commit(&["DECR stock"]);
        let pttl = [b"PTTL".to_vec(), commit.receipt().unwrap()];
        assert_eq!([commit.run(node), commit.run(node)], [COMMITTED, COMMITTED]);
        assert_eq!(stock(node), 9);
        assert_eq!(node.cmd(&pttl).int(), RECEIPT_MS.cast_signed());

        node.ask(&release()).unwrap();
        assert_eq!(commit.run(node), COMMITTED, "after the release");
        node.ask(&by(theirs(), acquire(LEASE_MS))).unwrap();
        assert_eq!(commit.run(node), COMMITTED, "under the next holder");
        pass_ms(node, RECEIPT_MS - 1);
        assert_eq!(commit.run(node), COMMITTED, "at the end of the receipt");
        assert_eq!((stock(node), node.cmd(&pttl).int()), (9, 1));

        pass_ms(node, RECEIPT_MS + 1);
        commit.assert_refused(node, "NOTHELD");
    });
}

#[test]
fn an_equal_commit_with_another_receipt_is_applied() {
    while_held(|node| {
        for id in [1, 2] {
            let commit = Guarded { id: Some(id), ..Guarded::commit(&["DECR stock"]) };
            assert_eq!(commit.run(node), COMMITTED);
        }
        assert_eq!(stock(node), 8);
    });
}

#[test]
fn a_failed_command_ends_the_commit_and_each_copy_reports_it() {
    while_held(|node| {
        run(node, "SET sold text");
        let commit = Guarded::commit(&["DECR stock", "RPUSH sold 1", "SET later 1"]);
        let first = commit.run(node);
        assert!(first.text().is_some_and(|text| text.starts_with("2 WRONGTYPE ")), "{first:?}");

        // The command would succeed now.
        run(node, "DEL sold");
        assert_eq!(commit.run(node), first);
        pass_ms(node, LEASE_MS + 1);
        assert_eq!(commit.run(node), first, "after the lease");
        assert_eq!((stock(node), run(node, "EXISTS sold later").int()), (9, 0));
        let left = node.cmd(&[b"PTTL".to_vec(), commit.receipt().unwrap()]).int();
        assert_eq!(left, (RECEIPT_MS - LEASE_MS - 1).cast_signed());
    });
}

#[test]
fn only_a_receipt_that_exists_is_touched() {
    while_held(|node| assert_eq!(touches(node), (false, true, RECEIPT_MS.cast_signed())));
}

/// Whether a touch finds the receipt before its commit and after the lease, and the receipt's TTL.
fn touches(node: &mut Node) -> (bool, bool, i64) {
    let ttl = Ttl::new(Duration::from_millis(RECEIPT_MS)).unwrap();
    let touch = Op::TouchReceipt(TouchReceipt { key: lock(), id: 1, ttl });
    let found = Reply::Touched { has_receipt: true };
    let commit = Guarded::commit(&["DECR stock"]);
    let before = node.ask(&touch).unwrap() == found;
    assert_eq!(commit.run(node), COMMITTED);
    pass_ms(node, LEASE_MS + 1);
    let after = node.ask(&touch).unwrap() == found;
    (before, after, node.cmd(&[b"PTTL".to_vec(), commit.receipt().unwrap()]).int())
}
