//! The tables with lines from several rows: for README, and of tenure beside the plain lock.

use tenure_system::{Peer, named};

use super::language::{Bilingual, Language};
use super::record::{Record, RowRecord, factor};
use super::row::{
    BenchRow, CYCLE, HOLDS, Measure, PAIRS, SERVER_PER_HOLD, SERVER_PER_PAIR, WAIT_P99,
};
use super::side::{BASELINE, TENURE, TENURE_GO, TENURE_NODE, TENURE_PYTHON};
use super::table::{TIE, ratio, shown};
use crate::Trouble;

/// Each of our clients beside the best other library of its language.
pub(super) fn summary(record: &Record, language: Language) -> Result<String, Trouble> {
    let peers = named(&[])?;
    let rivals = |is_of_language: fn(&Peer) -> bool| -> Vec<&str> {
        peers.iter().filter(|peer| is_of_language(peer)).map(|peer| peer.name).collect()
    };
    let clients = [
        (TENURE, rivals(Peer::is_rust)),
        (TENURE_PYTHON, rivals(Peer::is_python)),
        (TENURE_GO, rivals(Peer::is_go)),
        (TENURE_NODE, rivals(Peer::is_node)),
    ];
    let corner = language.of(Bilingual("tenure is", "tenure 的表现"));
    let head = format!("| {corner} | Rust | Python | Go | Node.js |");
    let mut lines = vec![head, "|---|---|---|---|---|".to_owned()];
    for Line(row, measure, title) in SUMMARY {
        let Some(figures) = record.row(row) else { continue };
        let cells = clients.each_ref().map(|(ours, rivals)| {
            beside_the_best(figures, &measure, ours, rivals, language).unwrap_or_else(|| "–".into())
        });
        lines.push(format!("| {} | {} |", language.of(title), cells.join(" | ")));
    }
    Ok(lines.join("\n"))
}

/// By which factor we are better or worse than the best rival.
fn beside_the_best(
    figures: &RowRecord,
    measure: &Measure,
    ours: &str,
    rivals: &[&str],
    language: Language,
) -> Option<String> {
    let ranking = figures.ranking(measure);
    let our_rank = ranking.iter().position(|side| *side == ours)?;
    let (rank, &rival) = ranking.iter().enumerate().find(|(_, side)| rivals.contains(side))?;
    if figures.is_tie(measure, ours, rival) {
        return Some(language.of(TIE).to_owned());
    }
    let times = match factor(figures.ratio_to(measure, ours, rival)?) {
        large @ 10.0.. => format!("{large:.0}×"),
        medium @ 1.5.. => format!("{medium:.1}×"),
        small => format!("{small:.2}×"),
    };
    Some(match (language, our_rank < rank) {
        (Language::English, true) => format!("**{times} better**"),
        (Language::English, false) => format!("{times} worse"),
        (Language::Chinese, true) => format!("**领先，{times}**"),
        (Language::Chinese, false) => format!("落后，{times}"),
    })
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
        let Some(ratio) = ratio(figures, &measure, TENURE, language) else { continue };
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
const SUMMARY: [Line; 4] = [
    Line(
        BenchRow::HotKeyFar,
        WAIT_P99,
        Bilingual("a contended lock: p99 wait", "有竞争的锁：p99 等待时间"),
    ),
    Line(BenchRow::HotKeyFar, HOLDS, Bilingual("– throughput", "– 吞吐量")),
    Line(BenchRow::HotKeyFar, SERVER_PER_HOLD, Bilingual("– server CPU", "– 服务器 CPU")),
    Line(BenchRow::CycleFar, CYCLE, Bilingual("a free lock: latency", "空闲的锁：延迟")),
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
