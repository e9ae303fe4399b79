//! The tables with lines from several rows: the README's, and that of tenure beside the plain lock.

use std::collections::BTreeSet;

use super::language::{Bilingual, Language};
use super::origin::Origin;
use super::record::{Record, RowRecord};
use super::row::{
    BUYERS_240, BenchRow, Better, CALL_P99, HOLDS, LONGEST_WAIT, MANY_ITEMS, Measure, PAIRS, RUSH,
    SALE_FAST, SALES, SERVER_PER_HOLD, SERVER_PER_PAIR, SERVER_PER_SALE,
};
use super::side::{BASELINE, TENURE, TENURE_GO, unbatched};
use super::table::{ratio, shown};
use super::variant::{GO_REDIS, GO_REDIS_TUNED, library_of};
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
        "| a shop in Go, with one order in each hold | tenure | plain lock | tuned plain lock |",
        "| 用 Go 写的商店，每次持锁处理一个订单 | tenure | 简单锁 | 调优后的简单锁 |",
    ));
    let mut table = vec![head.to_owned(), "|---|--:|--:|--:|".to_owned()];
    for (row, measure, title) in SUMMARY {
        let cells = cells(measured(record, row)?, &measure)?;
        table.push(format!("| {} | {} |", language.of(title), cells.join(" | ")));
    }
    let rows = SUMMARY.map(|(row, ..)| row);
    let origin = common_origin(record, &[rows.as_slice(), &[RUSH]].concat())?;
    let paragraphs = [
        wrong_stock(performance, language)?,
        table.join("\n"),
        rush(measured(record, RUSH)?, language)? + "\n" + &origin.sentence(language),
    ];
    Ok(paragraphs.join("\n\n"))
}

/// The sentence about the sale under faults on one server. That sale is a test with only tenure's
/// sellers, so its figures come from the page.
pub(super) fn wrong_stock(performance: &str, language: Language) -> Result<String, Trouble> {
    let mut rows = performance.lines().skip_while(|line| !line.starts_with(FIRST_ROW_OF_FAULTS));
    let mut next_figure = || {
        let figure = rows.next().and_then(|row| row.split('|').nth(COLUMN_OF_WRONG_STOCK));
        let figure = figure.map(|figure| figure.trim_matches([' ', '*']));
        figure.ok_or("the table of the sale under faults is missing")
    };
    let lock_alone = next_figure()?;
    let guarded = next_figure()?;
    Ok(match language {
        Language::English => format!(
            "In a sale with pauses and lost replies at the worst moments, the stock was off by \
             {guarded} items with guarded writes. With the same lock and plain writes, it was off \
             by {lock_alone}."
        ),
        Language::Chinese => format!(
            "在售卖过程中最不利的时刻注入停顿和回复丢失后，使用受保护写入的库存差额为 {guarded} 件；\
             用同一把锁加普通写入，差额为 {lock_alone} 件。"
        ),
    })
}

/// The row with guarded writes follows this one.
const FIRST_ROW_OF_FAULTS: &str = "| one Valkey server | lock alone |";

/// Counted from 1.
const COLUMN_OF_WRONG_STOCK: usize = 4;

/// The sentence about the rush, in which all sides sell in batches.
fn rush(figures: &RowRecord, language: Language) -> Result<String, Trouble> {
    let best_of = |library, measure| {
        best(figures, &measure, |side| library_of(unbatched(side)) == library).map(shown)
    };
    let sales = best_of(TENURE_GO, SALES)?;
    let ours = best_of(TENURE_GO, CALL_P99)?;
    let tuned = best_of(GO_REDIS_TUNED, CALL_P99)?;
    Ok(match language {
        Language::English => format!(
            "With [batches of up to 1000 orders](docs/flash-sales.md#the-size-of-a-batch), tenure \
             sold {sales} units of one item a second with a p99 of {ours} ms, where the tuned lock \
             with equal batches had {tuned} ms."
        ),
        Language::Chinese => format!(
            "[每批最多 1000 个订单](docs/zh-CN/flash-sales.md#批次的大小)时，tenure 每秒卖出同一种商品 \
             {sales} 件，p99 为 {ours} ms；调优后的简单锁使用同样的批次，p99 为 {tuned} ms。"
        ),
    })
}

/// The best median of each column's library at any of its settings, with the best of all in bold.
fn cells(figures: &RowRecord, measure: &Measure) -> Result<Vec<String>, Trouble> {
    let medians = [TENURE_GO, GO_REDIS, GO_REDIS_TUNED]
        .map(|library| best(figures, measure, |side| library_of(side) == library));
    let medians = medians.into_iter().collect::<Result<Vec<_>, _>>()?;
    let winner = medians.iter().copied().reduce(match measure.better {
        Better::High => f64::max,
        Better::Low => f64::min,
    });
    let cell = |median| {
        if Some(median) == winner { format!("**{}**", shown(median)) } else { shown(median) }
    };
    Ok(medians.into_iter().map(cell).collect())
}

/// The best median among some sides.
fn best(
    figures: &RowRecord,
    measure: &Measure,
    is_wanted: impl Fn(&str) -> bool,
) -> Result<f64, Trouble> {
    let side = figures.ranking(measure).into_iter().find(|side| is_wanted(side));
    let side = side.ok_or_else(|| format!("a side of the summary has no {}", measure.name))?;
    Ok(figures.median(measure, side))
}

pub(super) fn measured(record: &Record, row: BenchRow) -> Result<&RowRecord, Trouble> {
    record.row(row).ok_or_else(|| format!("the row {} is not measured", row.name()).into())
}

/// Fails unless the rows are from one release and host, since a reader compares their figures.
pub(super) fn common_origin<'a>(
    record: &'a Record,
    rows: &[BenchRow],
) -> Result<&'a Origin, Trouble> {
    let first = &measured(record, *rows.first().ok_or("no rows")?)?.origin;
    for &row in rows {
        let origin = &measured(record, row)?.origin;
        if origin.sentence(Language::English) != first.sentence(Language::English) {
            let names = BTreeSet::from_iter(rows.iter().map(|row| row.name()));
            let names = Vec::from_iter(names).join(",");
            return Err(format!("one table has the rows {names}, so measure them all").into());
        }
    }
    Ok(first)
}

/// What tenure costs beside the plain lock.
pub(super) fn price(record: &Record) -> Result<String, Trouble> {
    let language = Language::English;
    let head = "| work | server | figure | tenure | plain lock | ratio |";
    let mut lines = vec![head.to_owned(), "|---|---|---|---:|---:|---:|".to_owned()];
    for (row, measure, work) in PRICE {
        let figures = measured(record, row)?;
        let Some(ratio) = ratio(figures, &measure, TENURE, BASELINE, language) else { continue };
        let [ours, plain] = [TENURE, BASELINE].map(|side| shown(figures.median(&measure, side)));
        let title = language.of(measure.title);
        let server = &figures.server;
        lines.push(format!("| {work} | {server} | {title} | {ours} | {plain} | {ratio} |"));
    }
    let origin = common_origin(record, &PRICE.map(|(row, ..)| row))?;
    lines.push(format!("\n* {}", origin.sentence(language)));
    Ok(lines.join("\n"))
}

/// The comparisons that decide for or against tenure: a row, one of its measures, and what that is
/// for a reader who sees only this line.
const SUMMARY: [(BenchRow, Measure, Bilingual); 5] = [
    (BUYERS_240, CALL_P99, SLOW_CALL),
    (SALE_FAST, LONGEST_WAIT, AT_CAPACITY),
    (SALE_FAST, SALES, OF_ONE_ITEM),
    (MANY_ITEMS, SALES, OF_MANY_ITEMS),
    (SALE_FAST, SERVER_PER_SALE, SERVER_PER_SALE.title),
];

const SLOW_CALL: Bilingual = Bilingual(
    "the slowest buyers' wait (p99) at 240 buyers a second, ms",
    "每秒 240 名买家时，最慢的买家的等待时间（p99），ms",
);
const AT_CAPACITY: Bilingual = Bilingual(
    "the longest wait of 16 workers who sell without a pause, ms",
    "16 个 worker 不停售卖时的最长等待时间，ms",
);
const OF_ONE_ITEM: Bilingual = Bilingual("sales per second, of one item", "每秒成交数，一种商品");
const OF_MANY_ITEMS: Bilingual =
    Bilingual("sales per second, of 1000 items", "每秒成交数，1000 种商品");

/// A row, one of its measures, and the name of its load.
const PRICE: [(BenchRow, Measure, &str); 8] = [
    (BenchRow::HotKey, HOLDS, CONTENDED),
    (BenchRow::HotKey, SERVER_PER_HOLD, CONTENDED),
    (BenchRow::Pairs, PAIRS, MANY),
    (BenchRow::PairsRedis88, PAIRS, MANY),
    (BenchRow::PairsRedis70, PAIRS, MANY),
    (BenchRow::Pairs, SERVER_PER_PAIR, MANY),
    (BenchRow::PairsRedis88, SERVER_PER_PAIR, MANY),
    (BenchRow::PairsRedis70, SERVER_PER_PAIR, MANY),
];

const CONTENDED: &str = "16 workers at one lock";
const MANY: &str = "256 tasks with a lock each";

#[cfg(test)]
mod tests {
    use super::*;
    use crate::peers::side::BATCHED_GO;
    use crate::peers::variant::GO_REDIS_TUNED_1MS;

    #[test]
    fn the_wrong_stock_is_that_of_the_page() {
        let page = "| one Valkey server | lock alone | 900 | 77 |\n| | guarded | 800 | **1** |";
        let sentence = wrong_stock(page, Language::English).unwrap();
        assert!(sentence.contains("by 1 items") && sentence.ends_with("by 77."), "{sentence}");
        assert!(wrong_stock("no table", Language::English).is_err());
    }

    #[test]
    fn each_rival_has_its_best_setting_and_batches_stay_apart() {
        let mut figures = RowRecord::default();
        for (side, sales) in [
            (TENURE_GO, 200.0),
            (BATCHED_GO, 900.0),
            (GO_REDIS, 300.0),
            ("go-redis-10ms", 250.0),
            (GO_REDIS_TUNED, 350.0),
            (GO_REDIS_TUNED_1MS, 400.0),
        ] {
            figures.add(SALE_FAST, side, &[sales]);
        }
        assert_eq!(cells(&figures, &SALES).unwrap(), ["200", "300", "**400**"]);
    }

    #[test]
    fn one_table_takes_no_rows_from_two_hosts() {
        let mut record = Record::default();
        record.rows.insert(SALE_FAST.name().to_owned(), RowRecord::default());
        record.rows.entry(RUSH.name().to_owned()).or_default().origin = Origin::here().unwrap();
        assert!(common_origin(&record, &[RUSH, RUSH]).is_ok());
        assert!(common_origin(&record, &[RUSH, SALE_FAST]).is_err());
    }
}
