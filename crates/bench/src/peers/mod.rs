//! `peers`: tenure beside other lock libraries, each in processes of its own.

mod chart;
mod choice;
mod documents;
mod extent;
mod language;
mod load;
mod measure;
mod record;
mod row;
mod side;
mod summary;
mod table;
mod verdict;

use std::thread;
use std::time::Instant;

use tenure_interop::{built, named};

use self::choice::Choice;
use self::extent::Extent;
use self::language::Language;
use self::measure::measure;
use self::record::Record;
use self::row::BenchRow;
use self::side::{BASELINE, Side};
use crate::{BenchResult, Trouble};

/// Measures the rows. A full run of all rows and libraries writes the file of figures, and the
/// documents and charts that are made from it. Other runs are compared with that file.
pub(crate) fn run(words: &[String]) -> Result<BenchResult, Trouble> {
    if words == ["--documents"] {
        return documents::write_generated().map(|()| BenchResult::Pass);
    }
    let Choice { is_quick, rows, peers } = Choice::read(words)?;
    let mut peers = named(&peers)?;
    if !peers.iter().any(|peer| peer.name == BASELINE) {
        peers.extend(named(&[BASELINE.to_owned()])?);
    }
    let peers = built(peers)?;
    let is_baseline = |peer: &&_| Side::Peer(**peer).name() == BASELINE;
    let control = peers.iter().find(is_baseline).map(|peer| Side::Control(*peer));
    let theirs = peers.iter().map(|peer| Side::Peer(*peer));
    let sides: Vec<Side> = [Side::Tenure].into_iter().chain(theirs).chain(control).collect();

    let mut record = Record::begin(&peers)?;
    for &row in rows.as_deref().unwrap_or(&BenchRow::ALL) {
        let began = Instant::now();
        let extent = if is_quick { Extent::quick(row) } else { Extent::full(row) };
        // A thread for each row, since the processors of the last one remain those of its thread.
        let figures = thread::scope(|scope| {
            let row = scope.spawn(|| measure(row, &sides, extent));
            row.join().map_err(|_| "the benchmark panicked")?
        })?;
        println!("\n{}, measured in {:.0?}\n", row.name(), began.elapsed());
        println!("{}", table::table(row, &figures, Language::English));
        record.rows.insert(row.name().to_owned(), figures);
    }
    println!();
    let verdict = if !is_quick && rows.is_none() && peers.len() == named(&[])?.len() {
        documents::write(&record)?;
        println!("written: {}, and what is made from it", documents::FIGURES);
        BenchResult::Pass
    } else {
        match verdict::compare(&record, &documents::recorded()?) {
            // The margin of the comparison is much wider than that of the control.
            BenchResult::Pass => return Ok(BenchResult::Pass),
            verdict => verdict,
        }
    };
    Ok(if verdict::is_reliable(&record) { verdict } else { BenchResult::NoResult })
}
