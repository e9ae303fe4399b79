//! What shares must reach, whatever the file of figures says.

use super::record::Record;
use super::row::{BYTES_PER_READER, BenchRow, HOLDS, LONGEST_SCRIPT, Measure, SCRIPTS, WAIT_P99};
use super::side::TENURE;
use super::table::shown;

/// Prints the targets of the rows that were measured, and returns whether all are met.
pub(super) fn are_met(run: &Record) -> bool {
    let mut are_met = true;
    for (row, measure, most) in BOUNDS {
        let Some(figures) = run.row(row) else { continue };
        let figure = figures.median(&measure, TENURE);
        let is_met = !figures.series(&measure, TENURE).is_empty() && figure <= most;
        let what = format!("{} is {}, at most {most}", measure.name, shown(figure));
        are_met &= announce(row, is_met, &what);
    }
    for row in [BenchRow::Semaphore, BenchRow::ReadWrite] {
        let Some(figures) = run.row(row) else { continue };
        for measure in [HOLDS, WAIT_P99] {
            let ranking = figures.ranking(&measure);
            let what = format!("{}, the best first: {}", measure.name, ranking.join(", "));
            are_met &= announce(row, ranking.first() == Some(&TENURE), &what);
        }
    }
    are_met
}

fn announce(row: BenchRow, is_met: bool, what: &str) -> bool {
    println!("{} {}: {what}", if is_met { "PASS" } else { "FAIL" }, row.name());
    is_met
}

/// A contended share joins the queue, confirms its grant, and is released. A script of a
/// millisecond would delay the server's other clients noticeably.
const BOUNDS: [(BenchRow, Measure, f64); 4] = [
    (BenchRow::Semaphore, SCRIPTS, 3.0),
    (BenchRow::ReadWrite, SCRIPTS, 3.0),
    (BenchRow::Readers, LONGEST_SCRIPT, 1_000.0),
    (BenchRow::Readers, BYTES_PER_READER, 600.0),
];

#[cfg(test)]
mod tests {
    use super::*;
    use crate::peers::record::RowRecord;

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
