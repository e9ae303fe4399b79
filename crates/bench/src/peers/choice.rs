//! What the command line asks to measure.

use super::row::BenchRow;
use crate::Trouble;

#[derive(Debug, PartialEq, Eq)]
pub(super) struct Choice {
    pub(super) is_quick: bool,
    /// `None` without `--rows`.
    pub(super) rows: Option<Vec<BenchRow>>,
    /// The names of peers; none for all.
    pub(super) peers: Vec<String>,
}

impl Choice {
    /// Reads `[--quick] [--rows NAME,NAME] [PEER…]`, in any order.
    pub(super) fn read(words: &[String]) -> Result<Self, Trouble> {
        let mut choice = Self { is_quick: false, rows: None, peers: Vec::new() };
        let mut words = words.iter();
        while let Some(word) = words.next() {
            match word.as_str() {
                "--quick" => choice.is_quick = true,
                "--rows" => {
                    let names = words.next().ok_or("--rows needs a value")?.split(',');
                    choice.rows = Some(names.map(BenchRow::named).collect::<Result<_, _>>()?);
                }
                _ => choice.peers.push(word.clone()),
            }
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
        let expected = Choice { is_quick: true, rows, peers: vec!["rslock".to_owned()] };
        assert_eq!(read("--rows burst,pairs rslock --quick").unwrap(), expected);
        assert!(read("--rows").is_err());
        assert!(read("--rows pairs,bust").unwrap_err().to_string().contains("\"bust\""));
    }
}
