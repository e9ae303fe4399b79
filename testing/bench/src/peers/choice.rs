//! What the command line asks to measure.

use std::num::{NonZeroU32, NonZeroUsize};

use super::row::BenchRow;
use crate::Trouble;

#[derive(Debug, Default, PartialEq, Eq)]
pub(super) struct Choice {
    pub(super) is_quick: bool,
    /// Whether the figures of the rows replace those in the file, beside the other rows.
    pub(super) is_merged: bool,
    /// `None` for each row's usual number.
    pub(super) rounds: Option<NonZeroUsize>,
    /// The buyers of the rush, for a host that cannot bear the usual number.
    pub(super) rush_per_s: Option<NonZeroU32>,
    /// `None` without `--rows`.
    pub(super) rows: Option<Vec<BenchRow>>,
    /// The names of peers; none for all.
    pub(super) peers: Vec<String>,
}

impl Choice {
    /// Reads `[--quick] [--rows NAME,NAME] [--rounds N] [--rush N] [--merge] [PEER…]`, in any order.
    pub(super) fn read(words: &[String]) -> Result<Self, Trouble> {
        let mut choice = Self::default();
        let mut words = words.iter();
        while let Some(word) = words.next() {
            match word.as_str() {
                "--quick" => choice.is_quick = true,
                "--merge" => choice.is_merged = true,
                "--rounds" => {
                    let rounds = words.next().and_then(|word| word.parse().ok());
                    choice.rounds = Some(rounds.ok_or("--rounds needs a number from 1")?);
                }
                "--rush" => {
                    let rate = words.next().and_then(|word| word.parse().ok());
                    choice.rush_per_s = Some(rate.ok_or("--rush needs a number from 1")?);
                }
                "--rows" => {
                    let names = words.next().ok_or("--rows needs a value")?.split(',');
                    choice.rows = Some(names.map(BenchRow::named).collect::<Result<_, _>>()?);
                }
                _ => choice.peers.push(word.clone()),
            }
        }
        let is_whole_rows = choice.rows.is_some() && !choice.is_quick && choice.peers.is_empty();
        if choice.is_merged && !is_whole_rows {
            return Err("--merge needs --rows, and neither --quick nor the names of peers".into());
        }
        Ok(choice)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn read(line: &str) -> Result<Choice, Trouble> {
        Choice::read(&line.split(' ').map(str::to_owned).collect::<Vec<_>>())
    }

    #[test]
    fn rows_and_peers_are_chosen_by_name() {
        let rows = Some(vec![BenchRow::Burst, BenchRow::Pairs]);
        let peers = vec!["rslock".to_owned()];
        let expected = Choice { is_quick: true, rows, peers, ..Choice::default() };
        assert_eq!(read("--rows burst,pairs rslock --quick").unwrap(), expected);
        assert!(read("--rows").is_err());
        assert!(read("--rows pairs,bust").unwrap_err().to_string().contains("\"bust\""));
    }

    #[test]
    fn the_rounds_are_a_positive_number() {
        assert_eq!(read("--rounds 2").unwrap().rounds, NonZeroUsize::new(2));
        for line in ["--rounds", "--rounds 0", "--rounds few"] {
            assert!(read(line).unwrap_err().to_string().starts_with("--rounds needs"), "{line}");
        }
    }

    #[test]
    fn the_rate_of_the_rush_is_a_positive_number() {
        assert_eq!(read("--rush 90000").unwrap().rush_per_s, NonZeroU32::new(90_000));
        assert!(read("--rush 0").unwrap_err().to_string().starts_with("--rush needs"));
    }

    #[test]
    fn only_whole_rows_are_merged() {
        assert!(read("--merge --rows readers").unwrap().is_merged);
        for line in ["--merge", "--merge --rows readers --quick", "--merge --rows pairs rslock"] {
            assert!(read(line).unwrap_err().to_string().starts_with("--merge needs"), "{line}");
        }
    }
}
