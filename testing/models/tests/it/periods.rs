//! Jobs that run once per period: the real rule, and simpler ones that fail.

use tenure_models::{Kind, Limits, PeriodsConfig, PeriodsFlaw, search_periods};

const ALL: Limits =
    Limits { states: usize::MAX, liveness_every: 0, seeking: None, as_they_are: false };

#[test]
fn a_job_begins_once_per_period_and_retry() {
    for (retries, holds, periods) in [(0, 4, 2), (1, 5, 2), (0, 4, 3)] {
        let config = PeriodsConfig { retries, holds, periods, ..PeriodsConfig::default() };
        let report = search_periods(config, ALL);
        println!("{retries} retries: {report}");
        report.assert_sound_in_all_states(&[
            "Read", "Acquire", "Begin", "End", "Die", "Expire", "Tick",
        ]);
    }
}

#[test]
fn simpler_ways_to_run_a_job_once_run_it_twice() {
    for (flaw, steps) in [
        (PeriodsFlaw::ReadsOnce, 7),
        (PeriodsFlaw::RecordsTheEndAlone, 9),
        (PeriodsFlaw::WritesWithoutTheLock, 9),
    ] {
        let config = PeriodsConfig { flaw: Some(flaw), ..PeriodsConfig::default() };
        let report = search_periods(config, ALL);
        println!("{flaw:?}: {report}");
        let found = report.found.as_ref().expect("a violation");
        assert_eq!(found.violation.kind(), Kind::RanTwice);
        assert!(found.steps <= steps, "{} steps", found.steps);
    }
}
