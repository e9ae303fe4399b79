//! A row of figures as a table in Markdown, and what it shows.

use super::language::{Bilingual, Language};
use super::record::RowRecord;
use super::row::{BenchRow, Measure};
use super::side::{BASELINE, CONTROL, TENURE, is_ours};
use crate::figures::median;

/// The table of a row, with the best side first.
pub(super) fn table(row: BenchRow, record: &RowRecord, language: Language) -> String {
    let measures = row.measures();
    let Some((first, others)) = measures.split_first() else { return String::new() };
    let has_ratio = record.ratio(first, TENURE).is_some();
    let title = |measure: &Measure| language.of(measure.title).to_owned();
    let mut heads = vec![language.of(Bilingual("library", "库")).to_owned(), title(first)];
    heads.push(language.of(Bilingual("range", "各轮范围")).to_owned());
    heads.extend(has_ratio.then(|| format!("{}{BASELINE}", language.of(RATIO_TO))));
    heads.extend(others.iter().map(title));
    let mut lines = vec![line(&heads), format!("|---|{}", "---:|".repeat(heads.len() - 1))];
    for side in record.ranking(first) {
        let name = if is_ours(side) { format!("**{side}**") } else { side.to_owned() };
        let median = |measure| shown(record.median(measure, side));
        let mut cells = vec![name, median(first), range(record.series(first, side))];
        cells.extend(ratio(record, first, side, language).filter(|_| has_ratio));
        cells.extend(others.iter().map(median));
        lines.push(line(&cells));
    }
    for side in record.failures.keys() {
        lines.push(line(&[vec![side.clone()], vec!["–".to_owned(); heads.len() - 1]].concat()));
    }
    lines.push(String::new());
    lines.extend(round_trip(record, language));
    lines.extend(failures(record, language));
    lines.extend(control(record, first, language));
    lines.join("\n").trim_end().to_owned()
}

/// The ratio of a side to the baseline, unless it is within the measurement error.
pub(super) fn ratio(
    record: &RowRecord,
    measure: &Measure,
    side: &str,
    language: Language,
) -> Option<String> {
    let ratio = record.ratio(measure, side)?;
    if side != BASELINE && record.is_tie(measure, side, BASELINE) {
        return Some(language.of(TIE).to_owned());
    }
    Some(shown(ratio))
}

pub(super) const TIE: Bilingual = Bilingual("tie", "持平");
const RATIO_TO: Bilingual = Bilingual("ratio to ", "相对 ");

fn line(cells: &[String]) -> String {
    format!("| {} |", cells.join(" | "))
}

fn round_trip(record: &RowRecord, language: Language) -> Option<String> {
    if record.round_trip_us.is_empty() {
        return None;
    }
    let time = shown(median(record.round_trip_us.iter().copied()));
    Some(match language {
        Language::English => format!("* Measured round trip: {time} µs."),
        Language::Chinese => format!("* 实测往返时间：{time} µs。"),
    })
}

fn failures(record: &RowRecord, language: Language) -> Vec<String> {
    let one = |(side, why): (&String, &String)| match language {
        Language::English => format!("* {side} has no figures: {why}"),
        Language::Chinese => format!("* {side} 没有数据（{why}）。"),
    };
    record.failures.iter().map(one).collect()
}

/// How much two equal sides differ.
fn control(record: &RowRecord, measure: &Measure, language: Language) -> Option<String> {
    let ratio = shown(record.ratio(measure, CONTROL)?);
    let noise = shown(record.noise(measure)?);
    Some(match language {
        Language::English => {
            format!(
                "* Control, {BASELINE} against itself: {ratio}. A factor up to {noise} is a tie."
            )
        }
        Language::Chinese => {
            format!(
                "* 对照（{BASELINE} 两次测量之比）：{ratio}。两者之比不超过 {noise} 时记为持平。"
            )
        }
    })
}

/// The least and the greatest figure.
fn range(figures: &[f64]) -> String {
    let least = figures.iter().copied().fold(f64::INFINITY, f64::min);
    let most = figures.iter().copied().fold(f64::NEG_INFINITY, f64::max);
    format!("{}–{}", shown(least), shown(most))
}

/// About three digits that mean something.
pub(super) fn shown(figure: f64) -> String {
    match figure {
        10_000.0.. => format!("{:.0}", (figure / 100.0).round() * 100.0),
        100.0.. => format!("{figure:.0}"),
        10.0.. => format!("{figure:.1}"),
        _ => format!("{figure:.2}"),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::peers::side::TENURE_PYTHON;

    #[test]
    fn our_sides_are_bold_and_a_small_difference_is_a_tie() {
        let row = BenchRow::CycleFar;
        let mut figures = RowRecord::default();
        for (side, time) in [(TENURE_PYTHON, 3.0), (BASELINE, 2.0), (TENURE, 1.9), (CONTROL, 2.2)] {
            figures.add(row, side, &[time]);
        }
        let table = table(row, &figures, Language::English);
        assert!(table.contains("| **tenure-python** | 3.00 | 3.00–3.00 | 1.50 |"), "{table}");
        assert!(table.contains("| **tenure** | 1.90 | 1.90–1.90 | tie |"), "{table}");
        assert!(table.ends_with("A factor up to 1.10 is a tie."), "{table}");
    }
}
