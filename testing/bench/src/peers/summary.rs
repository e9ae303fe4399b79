//! The tables with lines from several rows: for README, and of tenure beside the plain lock.

use super::language::{Bilingual, Language};
use super::record::{Record, RowRecord};
use super::row::{
    BUYERS_240, BenchRow, CALL_P50, CALL_P99, CYCLE, HOLDS, MANY_ITEMS, Measure, PAIRS, SALE_FAST,
    SALE_REPLICAS, SALES, SERVER_PER_HOLD, SERVER_PER_PAIR, SERVER_PER_SALE,
};
use super::side::{BASELINE, PLAIN_LOCKS, TENURE, TUNED_LOCKS, with_batches};
use super::table::{range, ratio, shown};

/// Our clients beside the plain locks and the tuned one. The ratios stand only in the full tables.
pub(super) fn summary(record: &Record, language: Language) -> String {
    let head = language.of(Bilingual(
        "| | tenure | plain lock | tuned plain lock |",
        "| | tenure | 简单锁 | 调优后的简单锁 |",
    ));
    let ours = PLAIN_LOCKS.map(|(ours, _)| ours);
    let plain = PLAIN_LOCKS.map(|(_, plain)| plain);
    let columns: [&[&str]; 3] = [&ours, &plain, &TUNED_LOCKS];
    let mut lines = vec![head.to_owned(), "|---|--:|--:|--:|".to_owned()];
    for (orders, Line(row, measure, title)) in SUMMARY {
        let Some(figures) = record.row(row) else { continue };
        let cells = columns.map(|sides| cell(figures, &measure, sides, orders));
        lines.push(format!("| {} | {} |", language.of(title), cells.join(" | ")));
    }
    lines.join("\n")
}

/// The range of the medians of those sides that were measured.
fn cell(figures: &RowRecord, measure: &Measure, sides: &[&str], orders: Orders) -> String {
    let sides = sides.iter().filter_map(|&side| match orders {
        Orders::One => Some(side),
        Orders::Batch => with_batches(side),
    });
    let measured = sides.filter(|side| !figures.series(measure, side).is_empty());
    let medians: Vec<f64> = measured.map(|side| figures.median(measure, side)).collect();
    match medians.as_slice() {
        [] => "–".to_owned(),
        [only] => shown(*only),
        several => range(several),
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

/// What one hold serves.
#[derive(Clone, Copy)]
enum Orders {
    One,
    Batch,
}

/// The comparisons that decide for or against tenure.
const SUMMARY: [(Orders, Line); 7] = [
    (Orders::One, Line(SALE_FAST, SALES, SALES.title)),
    (Orders::One, Line(SALE_REPLICAS, SALES, WITH_REPLICAS)),
    (Orders::Batch, Line(SALE_FAST, SALES, WITH_BATCHES)),
    (Orders::One, Line(MANY_ITEMS, SALES, OF_MANY_ITEMS)),
    (Orders::One, Line(SALE_FAST, SERVER_PER_SALE, SERVER_PER_SALE.title)),
    (Orders::One, Line(BUYERS_240, CALL_P50, MEDIAN_CALL)),
    (Orders::One, Line(BUYERS_240, CALL_P99, SLOW_CALL)),
];

const WITH_REPLICAS: Bilingual =
    Bilingual("sales per second, confirmed by two replicas", "每秒成交数，由两个副本确认");
const WITH_BATCHES: Bilingual = Bilingual("sales per second, with batches", "每秒成交数，批量处理");
const OF_MANY_ITEMS: Bilingual =
    Bilingual("sales per second, over 1000 items", "每秒成交数，1000 种商品");
const MEDIAN_CALL: Bilingual =
    Bilingual("240 buyers per second: median call, ms", "每秒 240 个买家：调用耗时的中位数，ms");
const SLOW_CALL: Bilingual =
    Bilingual("240 buyers per second: p99, ms", "每秒 240 个买家：p99，ms");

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
    use crate::peers::side::{BATCHED_GO, TENURE_GO};

    #[test]
    fn a_cell_spans_the_measured_languages_and_keeps_batches_apart() {
        let mut figures = RowRecord::default();
        for (side, sales) in [(TENURE, 300.0), (TENURE_GO, 200.0), (BATCHED_GO, 900.0)] {
            figures.add(SALE_FAST, side, &[sales]);
        }
        let ours = PLAIN_LOCKS.map(|(ours, _)| ours);
        assert_eq!(cell(&figures, &SALES, &ours, Orders::One), "200–300");
        assert_eq!(cell(&figures, &SALES, &ours, Orders::Batch), "900");
        assert_eq!(cell(&figures, &SALES, &TUNED_LOCKS, Orders::One), "–");
    }
}
