//! `cargo xtask tidy`: checks what compilers and lints do not.
//!
//! The checks work on plain text, with only a rough understanding of its syntax. If a line must
//! break a rule, it can contain the marker below.

mod bindings;
mod circles;
mod crates;
mod docs;
mod leftovers;
mod lists;
mod modules;
mod names;
mod packages;
mod platforms;
mod promises;
mod registries;
mod shown;
mod text;
mod versions;

use std::fmt;

use crate::command::CommandFailure;
use crate::files::{SourceFile, sources};

/// Runs all checks on the files that are in the repository, or could be added to it.
pub(crate) fn run() -> Result<(), CommandFailure> {
    let sources = sources()?;
    let findings = check(&sources);
    for finding in &findings {
        println!("{finding}");
    }
    println!("tidy: {} files, {} findings", sources.len(), findings.len());
    if findings.is_empty() { Ok(()) } else { Err(CommandFailure::new("tidy has findings")) }
}

fn check(sources: &[SourceFile]) -> Vec<Finding> {
    let one_file: [fn(&SourceFile) -> Vec<Finding>; 10] = [
        leftovers::left_over,
        crates::wrong_way,
        crates::features_of_tests,
        docs::silent_about_cancellation,
        docs::lua_without_header,
        docs::unclosed_bold,
        docs::unsafe_sql,
        shown::elsewhere,
        platforms::scattered,
        registries::named_by_host,
    ];
    let mut findings: Vec<Finding> =
        sources.iter().flat_map(|source| one_file.iter().flat_map(|check| check(source))).collect();
    let all_files = [promises::unproven, names::dangling, lists::incomplete, circles::of_modules];
    findings.extend(all_files.iter().flat_map(|check| check(sources)));
    findings.extend(circles::of_bindings(sources));
    findings.extend(packages::dead_ends(sources));
    findings.extend(packages::without_licences(sources));
    findings.extend(versions::different(sources));
    findings.sort_by(|a, b| (&a.path, a.line).cmp(&(&b.path, b.line)));
    findings
}

impl SourceFile {
    /// The lines without a marker, counted from 1.
    fn lines(&self) -> impl Iterator<Item = (usize, &str)> {
        (1..).zip(self.text.lines()).filter(|(_, line)| !line.contains(MARKER))
    }

    /// The same without test items. Each of these ends with `}` or `;` in the first column.
    fn lines_but_test_items(&self) -> impl Iterator<Item = (usize, &str)> {
        let mut in_test = false;
        self.lines().filter(move |(_, text)| {
            let was_in_test = in_test;
            let ends = !text.starts_with(' ') && (text.ends_with('}') || text.ends_with(';'));
            let begins = ["#[cfg(test)]", "#[cfg(doc"].iter().any(|start| text.starts_with(start));
            in_test = begins || in_test && !ends;
            !in_test && !was_in_test
        })
    }

    /// The lines with a marker.
    fn excused(&self) -> impl Iterator<Item = usize> {
        (1..).zip(self.text.lines()).filter(|(_, line)| line.contains(MARKER)).map(|(line, _)| line)
    }

    fn finding(&self, line: usize, what: impl Into<String>) -> Finding {
        Finding { path: self.path.clone(), line, what: what.into() }
    }
}

/// A broken rule.
#[derive(Debug)]
pub(crate) struct Finding {
    path: String,
    line: usize,
    what: String,
}

impl fmt::Display for Finding {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}:{}: {}", self.path, self.line, self.what)
    }
}

/// Permits a line to break the rules.
const MARKER: &str = "tidy: allow";

#[cfg(test)]
mod testing {
    use super::{Finding, SourceFile};

    /// A file for a test.
    pub(super) fn source(path: &str, text: &str) -> SourceFile {
        SourceFile { path: path.to_owned(), text: text.to_owned() }
    }

    /// The lines of the findings.
    pub(super) fn lines(findings: &[Finding]) -> Vec<usize> {
        findings.iter().map(|finding| finding.line).collect()
    }
}

#[cfg(test)]
mod tests {
    use super::testing::{lines, source};
    use super::{MARKER, check};

    #[test]
    fn findings_come_in_order_and_the_marker_excuses_a_line() {
        let note = concat!("TO", "DO");
        let text = format!("//! Doc.\n// {note}\n// {note} {MARKER}\n// {note}\n");
        let promise =
            source("docs/contributing/promises.md", "* **1.1** Holds.\n  * Tests: `proof`");
        let proof = source("tests/a.rs", "fn proof() {}\n");
        let sources = [promise, source("b.rs", &text), proof, source("a.rs", &text)];
        let findings = check(&sources);
        assert_eq!(lines(&findings), [2, 4, 2, 4]);
        assert_eq!(findings[0].to_string(), format!("a.rs:2: {note:?} is left over"));
    }
}
