//! A slot that migrates key by key.

use tenure_sim::{Kind, MigrationConfig, MigrationFlaw, search_migration};

use super::{ALL, assert_holds, assert_refuted, seeking};

fn refute(flaw: MigrationFlaw, kind: Kind) {
    let config = MigrationConfig { migrations: 1, flaw: Some(flaw) };
    assert_refuted(&search_migration(config, seeking(kind)), kind);
}

#[test]
fn a_migration_keeps_one_holder_its_lease_and_its_waiter() {
    assert_holds(&search_migration(MigrationConfig { migrations: 2, flaw: None }, ALL), 1_000);
}

#[test]
fn a_remembered_ask_reports_a_false_loss() {
    refute(MigrationFlaw::RemembersAsk, Kind::FalseLoss);
}

#[test]
fn a_renewal_with_its_fence_key_starves_in_a_stuck_migration() {
    refute(MigrationFlaw::RenewalKeepsTheFenceKey, Kind::Unrenewable);
}

#[test]
fn a_grant_that_declares_fewer_keys_misses_the_holder_or_the_last_number() {
    refute(MigrationFlaw::GrantDeclaresTheFenceKey, Kind::TwoBelieve);
    refute(MigrationFlaw::GrantDeclaresTheLockKey, Kind::Numbers);
}

#[test]
fn a_waiter_on_a_classic_channel_is_not_woken_after_its_slot_moved() {
    refute(MigrationFlaw::ClassicChannel, Kind::Stuck);
}
