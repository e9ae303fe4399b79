//! Shares: the real rules, and simpler ones that fail.

use tenure_core::Share;
use tenure_models::{Kind, Limits, SharesClient, SharesConfig, SharesFlaw, search_shares};

const ALL: Limits =
    Limits { states: usize::MAX, liveness_every: 0, seeking: None, as_they_are: false };

const WRITER: SharesClient = SharesClient { share: None, ticks: 1, downgrades: false };
const DOWNGRADER: SharesClient = SharesClient { downgrades: true, ..WRITER };
const READER: SharesClient = SharesClient { share: Some(Share::READER), ..WRITER };
const LONG_READER: SharesClient = SharesClient { ticks: 2, ..READER };

const fn permits(permits: u32, limit: u32, ticks: u8) -> SharesClient {
    SharesClient { share: Share::new(permits, limit), ticks, downgrades: false }
}

const READERS: SharesConfig<'_> = SharesConfig {
    clients: &[LONG_READER, READER, WRITER],
    deaths: 1,
    is_forced: false,
    flaw: None,
};

const FORCED: SharesConfig<'_> = SharesConfig { deaths: 0, is_forced: true, ..READERS };

const DOWNGRADE: SharesConfig<'_> =
    SharesConfig { clients: &[DOWNGRADER, LONG_READER, WRITER], deaths: 0, ..READERS };

const MIXED_LIMITS: SharesConfig<'_> =
    SharesConfig { clients: &[permits(1, 2, 2), permits(1, 2, 1), permits(2, 3, 1)], ..DOWNGRADE };

const FOUR: SharesConfig<'_> = SharesConfig {
    clients: &[permits(1, 2, 1), permits(2, 3, 1), permits(1, 3, 2), WRITER],
    ..DOWNGRADE
};

#[test]
fn shares_break_no_rule_under_lost_replies_and_late_commands() {
    for (config, own_steps) in [
        (READERS, &["Die"][..]),
        (FORCED, &["ForceRelease"]),
        (DOWNGRADE, &["Downgrade"]),
        (MIXED_LIMITS, &[]),
        (FOUR, &[]),
    ] {
        let report = search_shares(config, ALL);
        println!("{config:?}: {report}");
        report.assert_sound_in_all_states(&["Ask", "Unheard", "GiveUp", "Tick"]);
        report.assert_sound(own_steps);
    }
}

#[test]
fn each_simpler_rule_for_shares_is_refuted() {
    for (flaw, config, kind) in [
        (SharesFlaw::KeyHasLatestTtl, READERS, Kind::Belief),
        (SharesFlaw::KeepsOldSet, FORCED, Kind::Belief),
        (SharesFlaw::RenewalIgnoresKey, FORCED, Kind::Belief),
        (SharesFlaw::EntersIfItFits, READERS, Kind::Fifo),
        (SharesFlaw::OnlyOwnLimit, MIXED_LIMITS, Kind::Limit),
        (SharesFlaw::SlotIsCount, MIXED_LIMITS, Kind::Slot),
        (SharesFlaw::RenewalAdmitsNobody, READERS, Kind::Stuck),
        (SharesFlaw::DeadWritersStay, READERS, Kind::Stuck),
    ] {
        let limits = Limits { seeking: Some(kind), ..ALL };
        let report = search_shares(SharesConfig { flaw: Some(flaw), ..config }, limits);
        println!("{flaw:?}: {report}");
        let found = report.found.as_ref().expect("a violation");
        assert!(found.steps <= 5, "{flaw:?}: {report}");
    }
}
