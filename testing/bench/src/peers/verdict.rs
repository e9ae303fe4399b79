//! Whether a run means anything, and whether tenure is slower than in the file of figures.

use super::record::Record;
use super::row::{BenchRow, Better};
use super::side::{BASELINE, TENURE};
use super::table::shown;
use crate::BenchResult;

/// Whether two equal sides have about equal figures in each row that allows it.
pub(super) fn is_reliable(record: &Record) -> bool {
    let mut is_reliable = true;
    for row in BenchRow::ALL {
        let noise = record.row(row).and_then(|figures| figures.noise(row.measures().first()?));
        if let Some(noise) = noise.filter(|noise| *noise > MAX_NOISE) {
            let name = row.name();
            println!("NO RESULT in {name}: {BASELINE} differs from itself {} times", shown(noise));
            is_reliable = false;
        }
    }
    is_reliable
}

/// Compares the ratios of tenure to the baseline with those in the file.
pub(super) fn compare(run: &Record, recorded: &Record) -> BenchResult {
    let mut result = BenchResult::Pass;
    for (row, before) in ratios(recorded).filter(|(row, _)| row.has_control()) {
        let Some((_, ratio)) = ratios(run).find(|(of, _)| *of == row) else { continue };
        let slower = match row.measures().first().map(|first| first.better) {
            Some(Better::High) => before / ratio,
            _ if row == BenchRow::CycleApart => ratio / before.max(CYCLE_ON_A_FAST_HOST),
            _ => ratio / before,
        };
        let is_met = slower <= MAX_SLOWER;
        let mark = if is_met { "PASS" } else { "FAIL" };
        let name = row.name();
        let ratio = shown(ratio);
        let before = shown(before);
        println!("{mark} {name}: ratio of tenure to {BASELINE} {ratio}, in the file {before}");
        if !is_met {
            result = BenchResult::Fail;
        }
    }
    result
}

/// The ratio of tenure to the baseline in each row that has one.
fn ratios(record: &Record) -> impl Iterator<Item = (BenchRow, f64)> {
    BenchRow::ALL.into_iter().filter_map(move |row| {
        Some((row, record.row(row)?.ratio(row.measures().first()?, TENURE)?))
    })
}

/// The permitted factor between two equal sides in a typical round.
const MAX_NOISE: f64 = 1.1;

/// A wide margin, since short runs vary.
const MAX_SLOWER: f64 = 2.0;

/// The ratio of a cycle on a host that wakes its processors fast. On a slow one, the engine's
/// polling halves it, so other runs need not reach a lower figure in the file.
const CYCLE_ON_A_FAST_HOST: f64 = 1.5;

#[cfg(test)]
mod tests {
    use super::*;
    use crate::peers::record::RowRecord;
    use crate::peers::side::CONTROL;

    /// A run in which the sides have these figures.
    fn run(row: BenchRow, sides: [(&str, f64); 3]) -> Record {
        let mut figures = RowRecord::default();
        sides.iter().for_each(|(side, figure)| figures.add(row, side, &[*figure]));
        Record { rows: [(row.name().to_owned(), figures)].into(), ..Record::default() }
    }

    #[test]
    fn equal_sides_must_have_about_equal_figures() {
        let run =
            |control| run(BenchRow::Pairs, [(TENURE, 1.0), (BASELINE, 100.0), (CONTROL, control)]);
        assert_eq!(
            [89.0, 91.0, 109.0, 111.0].map(|control| is_reliable(&run(control))),
            [false, true, true, false]
        );
    }

    #[test]
    fn a_run_fails_if_tenure_is_far_behind_the_file() {
        for (row, in_file, passes, fails) in [
            (BenchRow::Pairs, 1.0, 0.6, 0.4),
            (BenchRow::CycleApart, 2.0, 3.9, 4.1),
            (BenchRow::CycleApart, 0.8, 2.9, 3.1),
        ] {
            let run = |ours| run(row, [(TENURE, ours), (BASELINE, 1.0), (CONTROL, 1.0)]);
            let results = [passes, fails].map(|ours| compare(&run(ours), &run(in_file)));
            assert_eq!(results, [BenchResult::Pass, BenchResult::Fail], "{row:?}, {in_file}");
        }
    }
}
