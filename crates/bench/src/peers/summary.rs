//! The short table for README.

use super::language::{Bilingual, Language};
use super::record::Record;
use super::row::BenchRow;
use super::side::TENURE;
use super::table::{range, shown};

/// Tenure beside the range of all other libraries.
pub(super) fn summary(record: &Record, language: Language) -> String {
    let head = language.of(Bilingual(
        "| [measured](docs/performance.md) | tenure | other libraries |",
        "| [测量结果](docs/zh-CN/performance.md) | tenure | 其他库 |",
    ));
    let mut lines = vec![head.to_owned(), "|---|---:|---:|".to_owned()];
    for (row, name, unit, title) in LINES {
        let measure = row.measures().iter().find(|measure| measure.name == name);
        let Some((figures, measure)) = record.row(row).zip(measure) else { continue };
        let ours = shown(figures.median(measure, TENURE));
        let others = figures.ranking(measure).into_iter().filter(|side| *side != TENURE);
        let others: Vec<f64> = others.map(|side| figures.median(measure, side)).collect();
        let title = language.of(title);
        let others = range(&others);
        lines.push(format!("| {title} | {ours}{unit} | {others}{unit} |"));
    }
    lines.join("\n")
}

/// A row, its measure and unit, and what it is for a reader who sees only this line. The time
/// of a free lock varies too much between hosts to stand here.
const LINES: [(BenchRow, &str, &str, Bilingual); 4] = [
    (
        BenchRow::HotKey,
        "wait_p99_ms",
        " ms",
        Bilingual(
            "p99 wait when 16 workers contend for one lock",
            "16 个 worker 争一把锁时的 p99 等待时间",
        ),
    ),
    (
        BenchRow::Burst,
        "served_ms",
        " ms",
        Bilingual(
            "time to serve a burst of 100 callers that each hold one lock for 2 ms",
            "100 个调用者同时争一把锁、各持有 2 ms 的总用时",
        ),
    ),
    (
        BenchRow::Crash,
        "after_ttl_ms",
        " ms",
        Bilingual(
            "takeover delay after a crashed holder's TTL expires",
            "持有者崩溃后，从 TTL 到期到锁被接管的延迟",
        ),
    ),
    (
        BenchRow::Pairs,
        "pairs_per_s",
        "/s",
        Bilingual(
            "acquire-release cycles of 256 tasks on separate locks",
            "256 个任务各用一把锁时的加锁释放吞吐量",
        ),
    ),
];
