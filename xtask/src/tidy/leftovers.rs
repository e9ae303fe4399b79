//! Finds unfinished work.

use super::{Finding, SourceFile};

/// Notes to oneself, and tests that are ignored without a reason. Clippy finds stubs and debugging
/// aids.
pub(super) fn left_over(source: &SourceFile) -> Vec<Finding> {
    let found = source.lines().flat_map(|(line, text)| {
        LEFTOVERS.iter().filter(|left| text.contains(**left)).map(move |left| (line, left))
    });
    found.map(|(line, left)| source.finding(line, format!("{left:?} is left over"))).collect()
}

/// Each in two parts, so that this file has no findings.
const LEFTOVERS: [&str; 3] = [concat!("TO", "DO"), concat!("FIX", "ME"), concat!("#[", "ignore]")];

#[cfg(test)]
mod tests {
    use super::{LEFTOVERS, left_over};
    use crate::tidy::testing::{lines, source};

    #[test]
    fn each_leftover_is_found() {
        for left in LEFTOVERS {
            let text = format!("fine\n    {left}\n");
            assert_eq!(lines(&left_over(&source("a.rs", &text))), [2], "{left}");
        }
        assert!(
            left_over(&source("Cargo.toml", "todo = \"deny\"\ndbg_macro = \"deny\"\n")).is_empty()
        );
    }
}
