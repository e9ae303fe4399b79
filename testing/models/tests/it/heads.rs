//! A stopped waiter before shares that fit: the real rule, and simpler ones that fail.

use tenure_core::Share;
use tenure_models::{HeadsConfig, HeadsFlaw, Kind, Limits, search_heads};

const ALL: Limits =
    Limits { states: usize::MAX, liveness_every: 0, seeking: None, as_they_are: false };

const READERS: HeadsConfig<'_> = HeadsConfig {
    holders: Share::READER,
    waiters: &[Some(Share::READER), None, Some(Share::READER)],
    has_released_writers: false,
    flaw: None,
};

const RELEASED: HeadsConfig<'_> = HeadsConfig { has_released_writers: true, ..READERS };

/// The small request fits only after the release.
const PERMITS: HeadsConfig<'_> = HeadsConfig {
    holders: Share::new(1, 2).unwrap(),
    waiters: &[Share::new(1, 2), Share::new(2, 2), None],
    ..READERS
};

#[test]
fn shares_pass_a_stopped_waiter_and_no_waiter_that_runs() {
    for config in [READERS, RELEASED, PERMITS] {
        let report = search_heads(config, ALL);
        println!("{config:?}: {report}");
        report.assert_sound_in_all_states(&["Ask", "Stop", "GoOn", "Renew", "Release", "Tick"]);
    }
}

#[test]
fn each_simpler_rule_for_a_stopped_waiter_is_refuted() {
    for (flaw, config, kind) in [
        (HeadsFlaw::NobodyIsAsked, READERS, Kind::Stuck),
        (HeadsFlaw::NobodyIsAsked, PERMITS, Kind::Stuck),
        (HeadsFlaw::NobodyWatches, READERS, Kind::Stuck),
        (HeadsFlaw::OnlyTheMarkCounts, RELEASED, Kind::Fifo),
        (HeadsFlaw::AlwaysRaises, READERS, Kind::Fifo),
    ] {
        let limits = Limits { seeking: Some(kind), ..ALL };
        let report = search_heads(HeadsConfig { flaw: Some(flaw), ..config }, limits);
        println!("{flaw:?}: {report}");
        assert!(report.found.is_some(), "{flaw:?}: {report}");
    }
}
