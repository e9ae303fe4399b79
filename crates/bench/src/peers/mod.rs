//! `peers`: tenure beside other lock libraries, each in processes of its own.

mod chart;
mod choice;
mod documents;
mod extent;
mod language;
mod load;
mod measure;
mod readers;
mod record;
mod row;
mod side;
mod summary;
mod table;
mod targets;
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
/// documents and charts that are made from it, and `--merge` does so for some rows. Other runs are
/// compared with that file.
pub(crate) fn run(words: &[String]) -> Result<BenchResult, Trouble> {
    if words == ["--documents"] {
        return documents::write_generated().map(|()| BenchResult::Pass);
    }
    let Choice { is_quick, is_merged, rows, peers } = Choice::read(words)?;
    let mut peers = named(&peers)?;
    if !peers.iter().any(|peer| peer.name == BASELINE) {
        peers.extend(named(&[BASELINE.to_owned()])?);
    }
    let chosen = rows.as_deref().unwrap_or(&BenchRow::ALL);
    if is_merged {
        peers.retain(|peer| chosen.iter().any(|row| Side::Peer(*peer).takes_part_in(*row)));
    }
    let wanted = peers.len();
    if wanted > 0 {
        peers = built(peers)?;
    }
    if is_merged && peers.len() < wanted {
        return Err("--merge needs all libraries of its rows".into());
    }
    let is_baseline = |peer: &&_| Side::Peer(**peer).name() == BASELINE;
    let control = peers.iter().find(is_baseline).map(|peer| Side::Control(*peer));
    let theirs = peers.iter().map(|peer| Side::Peer(*peer));
    let sides: Vec<Side> = [Side::Tenure].into_iter().chain(theirs).chain(control).collect();

    let mut record = Record::begin(&peers)?;
    if is_merged {
        documents::recorded()?.ensure_comparable(&record)?;
    }
    for &row in chosen {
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
    // A quick run is too short and too small for them.
    let are_targets_met = is_quick || targets::are_met(&record);
    let verdict = if is_merged {
        let mut file = documents::recorded()?;
        file.merge(&record);
        documents::write(&file)?;
        println!("merged into {}, and what is made from it", documents::FIGURES);
        BenchResult::Pass
    } else if !is_quick && rows.is_none() && peers.len() == named(&[])?.len() {
        documents::write(&record)?;
        println!("written: {}, and what is made from it", documents::FIGURES);
        BenchResult::Pass
    } else {
        match verdict::compare(&record, &documents::recorded()?) {
            // The margin of the comparison is much wider than that of the control.
            BenchResult::Pass if are_targets_met => return Ok(BenchResult::Pass),
            verdict => verdict,
        }
    };
    let verdict = if are_targets_met { verdict } else { BenchResult::Fail };
    Ok(if verdict::is_reliable(&record) { verdict } else { BenchResult::NoResult })
}
