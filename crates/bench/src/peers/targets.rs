//! What tenure must reach, whatever the file of figures says.

use super::record::Record;
use super::row::{
    BYTES_PER_READER, BenchRow, CYCLE, HOLDS, LONGEST_SCRIPT, Measure, PAIRS, SCRIPTS,
    SERVER_PER_PAIR, WAIT_P99,
};
use super::side::{BASELINE, TENURE};
use super::table::shown;

/// Prints the targets of the rows that were measured, and returns whether all are met.
pub(super) fn are_met(run: &Record) -> bool {
    let mut are_met = true;
    for (row, measure, target) in TARGETS {
        let Some(figures) = run.row(row) else { continue };
        let name = measure.name;
        if figures.series(&measure, TENURE).is_empty() {
            are_met &= announce(row.name(), false, &format!("{name} was not measured"));
            continue;
        }
        let figure = figures.median(&measure, TENURE);
        // Without the baseline, no comparison with it holds.
        let ratio = figures.ratio(&measure, TENURE).unwrap_or(f64::NAN);
        let ratio_is = format!("{name} is {ratio:.3} of {BASELINE}'s");
        let mut ranking = figures.ranking(&measure);
        are_met &= match target {
            Target::AtMost(most) => {
                let what = format!("{name} is {}, at most {most}", shown(figure));
                announce(row.name(), figure <= most, &what)
            }
            Target::RatioAtMost(most) => {
                announce(row.name(), ratio <= most, &format!("{ratio_is}, at most {most}"))
            }
            Target::RatioAtLeast(least) => {
                announce(row.name(), ratio >= least, &format!("{ratio_is}, at least {least}"))
            }
            Target::AheadOf(others) => {
                ranking.retain(|side| *side == TENURE || others.contains(side));
                leads(row, name, &ranking)
            }
            Target::AheadOfAll => leads(row, name, &ranking),
        };
    }
    are_met
}

fn leads(row: BenchRow, measure: &str, ranking: &[&str]) -> bool {
    let what = format!("{measure}, the best first: {}", ranking.join(", "));
    announce(row.name(), ranking.first() == Some(&TENURE), &what)
}

/// Prints whether a target is met, and returns that.
pub(super) fn announce(name: &str, is_met: bool, what: &str) -> bool {
    println!("{} {name}: {what}", if is_met { "PASS" } else { "FAIL" });
    is_met
}

#[derive(Clone, Copy, Debug)]
enum Target {
    AtMost(f64),
    /// To the baseline.
    RatioAtMost(f64),
    RatioAtLeast(f64),
    AheadOf(&'static [&'static str]),
    AheadOfAll,
}

const TARGETS: [(BenchRow, Measure, Target); 19] = [
    (BenchRow::HotKeyFar, HOLDS, Target::AheadOfAll),
    (BenchRow::HotKeyFar, WAIT_P99, Target::AheadOfAll),
    (BenchRow::CycleFar, CYCLE, Target::RatioAtMost(1.1)),
    (BenchRow::Pairs, SERVER_PER_PAIR, Target::RatioAtMost(0.95)),
    (BenchRow::Pairs, PAIRS, Target::RatioAtLeast(0.9)),
    (BenchRow::Pairs, PAIRS, Target::AheadOf(&["rslock", "rlock"])),
    (BenchRow::PairsRedis88, SERVER_PER_PAIR, Target::RatioAtMost(0.95)),
    (BenchRow::PairsRedis88, PAIRS, Target::RatioAtLeast(0.9)),
    (BenchRow::PairsRedis88, PAIRS, Target::AheadOf(&["rslock", "rlock"])),
    // It has no `MSETEX`.
    (BenchRow::PairsRedis70, SERVER_PER_PAIR, Target::RatioAtMost(1.4)),
    (BenchRow::FiveServersPairs, PAIRS, Target::AheadOf(&["rslock"])),
    (BenchRow::Semaphore, HOLDS, Target::AheadOfAll),
    (BenchRow::Semaphore, WAIT_P99, Target::AheadOfAll),
    (BenchRow::ReadWrite, HOLDS, Target::AheadOfAll),
    (BenchRow::ReadWrite, WAIT_P99, Target::AheadOfAll),
    // A contended share joins the queue, confirms its grant, and is released.
    (BenchRow::Semaphore, SCRIPTS, Target::AtMost(3.0)),
    (BenchRow::ReadWrite, SCRIPTS, Target::AtMost(3.0)),
    // A script of a millisecond would delay the server's other clients noticeably.
    (BenchRow::Readers, LONGEST_SCRIPT, Target::AtMost(1_000.0)),
    (BenchRow::Readers, BYTES_PER_READER, Target::AtMost(600.0)),
];

#[cfg(test)]
mod tests {
    use super::*;
    use crate::peers::record::RowRecord;

    #[test]
    fn many_locks_must_come_near_the_plain_lock_and_lead_the_libraries() {
        let are_met_by = |rate, server, rslock| {
            let row = BenchRow::Pairs;
            let mut figures = RowRecord::default();
            figures.add(row, TENURE, &[rate, server]);
            figures.add(row, BASELINE, &[100.0, 100.0]);
            figures.add(row, "rslock", &[rslock, 100.0]);
            are_met(&Record {
                rows: [(row.name().to_owned(), figures)].into(),
                ..Record::default()
            })
        };
        assert!(are_met_by(91.0, 94.0, 80.0));
        assert!(!are_met_by(89.0, 94.0, 80.0));
        assert!(!are_met_by(91.0, 96.0, 80.0));
        assert!(!are_met_by(91.0, 94.0, 92.0));
    }

    #[test]
    fn a_semaphore_must_be_ahead_and_take_few_scripts() {
        let are_met_by = |holds, p99, scripts| {
            let row = BenchRow::Semaphore;
            let mut figures = RowRecord::default();
            figures.add(row, TENURE, &[holds, 1.0, p99, scripts]);
            figures.add(row, "other", &[100.0, 1.0, 100.0, 9.0]);
            are_met(&Record {
                rows: [(row.name().to_owned(), figures)].into(),
                ..Record::default()
            })
        };
        assert!(are_met_by(101.0, 99.0, 3.0));
        assert!(!are_met_by(99.0, 99.0, 3.0));
        assert!(!are_met_by(101.0, 101.0, 3.0));
        assert!(!are_met_by(101.0, 99.0, 3.1));
    }
}
