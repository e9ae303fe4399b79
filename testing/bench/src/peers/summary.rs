//! The tables with lines from several rows: the README's, and that of tenure beside the plain lock.

use super::language::{Bilingual, Language};
use super::record::{Record, RowRecord};
use super::row::{
    BUYERS_240, BenchRow, Better, CALL_P50, CALL_P99, CYCLE, HOLDS, MANY_ITEMS, Measure, PAIRS,
    SALE_FAST, SALE_REPLICAS, SALES, SERVER_PER_HOLD, SERVER_PER_PAIR, SERVER_PER_SALE,
};
use super::side::{BASELINE, GO_REDIS, GO_REDIS_TUNED, TENURE, TENURE_GO, with_batches};
use super::table::{ratio, shown};
use crate::Trouble;

/// The Go client beside the plain lock and the tuned one, since only Go has all three. The other
/// languages and the ratios stand in the full tables. `performance` is the text of the English page
/// that has the table of the sale under faults.
pub(super) fn summary(
    record: &Record,
    performance: &str,
    language: Language,
) -> Result<String, Trouble> {
    let head = language.of(Bilingual(
        "| selling one item, in Go | tenure | plain lock | tuned plain lock |",
        "| 用 Go 售卖一种商品 | tenure | 简单锁 | 调优后的简单锁 |",
    ));
    let mut lines = vec![head.to_owned(), "|---|--:|--:|--:|".to_owned()];
    lines.push(wrong_stock(performance, language)?);
    for (orders, Line(row, measure, title)) in SUMMARY {
        let Some(figures) = record.row(row) else { continue };
        let cells = cells(figures, &measure, orders);
        lines.push(format!("| {} | {} |", language.of(title), cells.join(" | ")));
    }
    Ok(lines.join("\n"))
}

/// The line about the sale under faults on one server. That sale is a test with only tenure's
/// sellers, so its figures come from the page, and the other locks have none.
fn wrong_stock(performance: &str, language: Language) -> Result<String, Trouble> {
    let mut rows = performance.lines().skip_while(|line| !line.starts_with(FIRST_ROW_OF_FAULTS));
    let mut next_figure = || {
        let figure = rows.next().and_then(|row| row.split('|').nth(COLUMN_OF_WRONG_STOCK));
        figure.map(str::trim).ok_or("the table of the sale under faults is missing")
    };
    let lock_alone = next_figure()?;
    let guarded = next_figure()?;
    Ok(match language {
        Language::English => format!(
            "| items of wrong stock after pauses and lost replies ({lock_alone} with tenure's \
             lock alone) | {guarded} | not guarded | not guarded |"
        ),
        Language::Chinese => format!(
            "| 发生停顿和回复丢失后的库存差额，件（只用 tenure 的锁时为 {lock_alone}） | {guarded} \
             | 不保护写入 | 不保护写入 |"
        ),
    })
}

/// The row with guarded writes follows this one.
const FIRST_ROW_OF_FAULTS: &str = "| one Valkey server | lock alone |";

/// Counted from 1.
const COLUMN_OF_WRONG_STOCK: usize = 4;

/// The median of each column's side, with the best in bold.
fn cells(figures: &RowRecord, measure: &Measure, orders: Orders) -> [String; 3] {
    let medians = [TENURE_GO, GO_REDIS, GO_REDIS_TUNED].map(|side| {
        let side = match orders {
            Orders::One => side,
            Orders::Batch => with_batches(side)?,
        };
        let is_measured = !figures.series(measure, side).is_empty();
        is_measured.then(|| figures.median(measure, side))
    });
    let best = medians.into_iter().flatten().reduce(match measure.better {
        Better::High => f64::max,
        Better::Low => f64::min,
    });
    medians.map(|median| match median {
        None => "–".to_owned(),
        Some(value) if median == best => format!("**{}**", shown(value)),
        Some(value) => shown(value),
    })
}

/// What tenure costs beside the plain lock.
pub(super) fn price(record: &Record) -> String {
    let language = Language::English;
    let head = "| work | server | figure | tenure | plain lock | ratio |";
    let mut lines = vec![head.to_owned(), "|---|---|---|---:|---:|---:|".to_owned()];
    for (row, measure, work) in PRICE {
        let Some(figures) = record.row(row) else { continue };
        let Some(ratio) = ratio(figures, &measure, TENURE, BASELINE, language) else { continue };
        let [ours, plain] = [TENURE, BASELINE].map(|side| shown(figures.median(&measure, side)));
        let title = language.of(measure.title);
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
    (Orders::One, Line(BUYERS_240, CALL_P50, MEDIAN_CALL)),
    (Orders::One, Line(BUYERS_240, CALL_P99, SLOW_CALL)),
    (Orders::One, Line(SALE_FAST, SALES, SALES.title)),
    (Orders::Batch, Line(SALE_FAST, SALES, WITH_BATCHES)),
    (Orders::One, Line(SALE_REPLICAS, SALES, WITH_REPLICAS)),
    (Orders::One, Line(MANY_ITEMS, SALES, OF_MANY_ITEMS)),
    (Orders::One, Line(SALE_FAST, SERVER_PER_SALE, SERVER_PER_SALE.title)),
];

const MEDIAN_CALL: Bilingual =
    Bilingual("a typical buyer's wait (median), ms", "一般买家的等待时间（中位数），ms");
const SLOW_CALL: Bilingual = Bilingual(
    "the slowest buyers' wait (p99), ms; they give up after a second",
    "最慢的买家的等待时间（p99），ms；等待一秒即放弃",
);
const WITH_BATCHES: Bilingual =
    Bilingual("sales per second, in batches of four orders", "每秒成交数，每批四个订单");
const WITH_REPLICAS: Bilingual = Bilingual(
    "sales per second, confirmed by two Redis replicas",
    "每秒成交数，由两个 Redis 副本确认",
);
const OF_MANY_ITEMS: Bilingual =
    Bilingual("sales per second, with 1000 items instead", "每秒成交数，改为 1000 种商品");

/// A row, one of its measures, and the name of its load.
const PRICE: [(BenchRow, Measure, &str); 9] = [
    (BenchRow::CycleApart, CYCLE, FREE),
    (BenchRow::HotKey, HOLDS, CONTENDED),
    (BenchRow::HotKey, SERVER_PER_HOLD, CONTENDED),
    (BenchRow::Pairs, PAIRS, MANY),
    (BenchRow::PairsRedis88, PAIRS, MANY),
    (BenchRow::PairsRedis70, PAIRS, MANY),
    (BenchRow::Pairs, SERVER_PER_PAIR, MANY),
    (BenchRow::PairsRedis88, SERVER_PER_PAIR, MANY),
    (BenchRow::PairsRedis70, SERVER_PER_PAIR, MANY),
];

const FREE: &str = "a free lock";
const CONTENDED: &str = "16 workers at one lock";
const MANY: &str = "256 tasks with a lock each";

#[cfg(test)]
mod tests {
    use super::*;
    use crate::peers::side::BATCHED_GO;

    #[test]
    fn the_wrong_stock_is_that_of_the_page() {
        let page = "| one Valkey server | lock alone | 900 | 77 | 6 |\n| | guarded | 800 | 1 | 0 |";
        let line = wrong_stock(page, Language::English).unwrap();
        assert!(line.contains("(77 with tenure's lock alone) | 1 |"), "{line}");
        assert!(wrong_stock("no table", Language::English).is_err());
    }

    #[test]
    fn the_best_cell_is_bold_and_batches_stay_apart() {
        let mut figures = RowRecord::default();
        for (side, sales) in [(TENURE_GO, 200.0), (GO_REDIS, 300.0), (BATCHED_GO, 900.0)] {
            figures.add(SALE_FAST, side, &[sales]);
        }
        assert_eq!(cells(&figures, &SALES, Orders::One), ["200", "**300**", "–"]);
        assert_eq!(cells(&figures, &SALES, Orders::Batch), ["**900**", "–", "–"]);
    }
}
