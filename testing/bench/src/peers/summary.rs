//! The tables with lines from several rows: for README, and of tenure beside the plain lock.

use super::language::{Bilingual, Language};
use super::record::{Record, RowRecord, factor};
use super::row::{
    BenchRow, Better, CROWD_SLOW_DISK, CYCLE, HOLDS, LONGEST_WAIT, Measure, PAIRS, SALE_FAST,
    SALE_REPLICAS, SALE_SLOW_DISK, SALES, SERVER_PER_HOLD, SERVER_PER_PAIR, SERVER_PER_SALE,
};
use super::side::{BASELINE, PLAIN_LOCKS, TENURE};
use super::table::{TIE, ratio, shown, tie_with};

/// Each of our clients beside the plain lock of its language.
pub(super) fn summary(record: &Record, language: Language) -> String {
    let corner = language.of(Bilingual("tenure / plain lock", "tenure / 简单锁"));
    let head = format!("| {corner} | Rust | Python | Go | Node.js |");
    let mut lines = vec![head, "|---|---|---|---|---|".to_owned()];
    for Line(row, measure, title) in SUMMARY {
        let Some(figures) = record.row(row) else { continue };
        let cells = PLAIN_LOCKS.map(|sides| cell(figures, &measure, sides, language));
        lines.push(format!("| {} | {} |", language.of(title), cells.join(" | ")));
    }
    lines.join("\n")
}

fn cell(
    figures: &RowRecord,
    measure: &Measure,
    (ours, plain): (&str, &str),
    language: Language,
) -> String {
    if figures.ratio_to(measure, ours, plain).is_none() {
        return "–".to_owned();
    }
    let is_tie = figures.is_tie(measure, ours, plain);
    let [ours, plain] = [ours, plain].map(|side| figures.median(measure, side));
    // Of the medians, and not within rounds, so that it agrees with the figures beside it.
    let advantage = match measure.better {
        Better::High => ours / plain,
        Better::Low => plain / ours,
    };
    let comma = language.of(Bilingual(", ", "，"));
    format!("{} / {}{comma}{}", shown(ours), shown(plain), verdict(advantage, is_tie, language))
}

/// By which factor we are better or worse. An advantage above 1 is in our favor.
fn verdict(advantage: f64, is_tie: bool, language: Language) -> String {
    let times = match factor(advantage) {
        large @ 10.0.. => format!("{large:.0}×"),
        medium @ 1.5.. => format!("{medium:.1}×"),
        small @ 1.005.. => format!("{small:.2}×"),
        _ => return language.of(TIE).to_owned(),
    };
    let [better, worse] = match language {
        Language::English => [format!("**{times} better**"), format!("{times} worse")],
        Language::Chinese => [format!("**领先 {times}**"), format!("落后 {times}")],
    };
    match (is_tie, advantage > 1.0) {
        (true, true) => language.of(TIE).to_owned(),
        (true, false) => tie_with(&worse, language),
        (false, true) => better,
        (false, false) => worse,
    }
}

/// What tenure costs beside the plain lock.
pub(super) fn price(record: &Record, language: Language) -> String {
    let head = language.of(Bilingual(
        "| work | server | figure | tenure | plain lock | ratio |",
        "| 负载 | 服务器 | 指标 | tenure | 简单锁 | 比值 |",
    ));
    let mut lines = vec![head.to_owned(), "|---|---|---|---:|---:|---:|".to_owned()];
    for Line(row, measure, work) in PRICE {
        let Some(figures) = record.row(row) else { continue };
        let Some(ratio) = ratio(figures, &measure, TENURE, BASELINE, language) else { continue };
        let [ours, plain] = [TENURE, BASELINE].map(|side| shown(figures.median(&measure, side)));
        let [work, title] = [work, measure.title].map(|text| language.of(text));
        let server = &figures.server;
        lines.push(format!("| {work} | {server} | {title} | {ours} | {plain} | {ratio} |"));
    }
    lines.join("\n")
}

/// A measure of a row, and what it is for a reader who sees only this line.
struct Line(BenchRow, Measure, Bilingual);

/// The comparisons that decide for or against tenure.
const SUMMARY: [Line; 7] = [
    Line(SALE_FAST, SALES, Bilingual("sales a second: fast disk", "每秒成交数：快盘")),
    Line(SALE_SLOW_DISK, SALES, Bilingual("– slow disk", "– 慢盘")),
    Line(SALE_REPLICAS, SALES, Bilingual("– two replicas", "– 两个副本")),
    Line(CROWD_SLOW_DISK, SALES, Bilingual("– 800 callers, slow disk", "– 800 个调用方，慢盘")),
    Line(SALE_FAST, LONGEST_WAIT, LONGEST_WAIT.title),
    Line(SALE_FAST, SERVER_PER_SALE, SERVER_PER_SALE.title),
    Line(BenchRow::CycleFar, CYCLE, Bilingual("a free lock: latency, µs", "空闲的锁：延迟，µs")),
];

const PRICE: [Line; 9] = [
    Line(BenchRow::CycleApart, CYCLE, FREE),
    Line(BenchRow::HotKey, HOLDS, CONTENDED),
    Line(BenchRow::HotKey, SERVER_PER_HOLD, CONTENDED),
    Line(BenchRow::Pairs, PAIRS, MANY),
    Line(BenchRow::PairsRedis88, PAIRS, MANY),
    Line(BenchRow::PairsRedis70, PAIRS, MANY),
    Line(BenchRow::Pairs, SERVER_PER_PAIR, MANY),
    Line(BenchRow::PairsRedis88, SERVER_PER_PAIR, MANY),
    Line(BenchRow::PairsRedis70, SERVER_PER_PAIR, MANY),
];

const FREE: Bilingual = Bilingual("a free lock", "空闲的锁");
const CONTENDED: Bilingual = Bilingual("16 workers at one lock", "16 个 worker 争一把锁");
const MANY: Bilingual = Bilingual("256 tasks with a lock each", "256 个任务各用一把锁");

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_tie_claims_no_win_and_hides_no_loss() {
        let verdicts = |is_tie| [1.25, 0.8].map(|ratio| verdict(ratio, is_tie, Language::English));
        assert_eq!(verdicts(true), ["tie", "tie (1.25× worse)"]);
        assert_eq!(verdicts(false), ["**1.25× better**", "1.25× worse"]);
    }
}
