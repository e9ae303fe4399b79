//! Checks that every promise has a test.

use std::collections::BTreeSet;

use super::{Finding, SourceFile};

const PROMISES: &str = "docs/contributing/promises.md";

/// Within a promise, this precedes the names of its tests.
const TESTS: &str = "* Tests:";

/// Promises without an existing test, and numbers that stand twice.
pub(super) fn unproven(sources: &[SourceFile]) -> Vec<Finding> {
    let Some(page) = sources.iter().find(|source| source.path == PROMISES) else {
        let what = "there is no such file".into();
        return vec![Finding { path: PROMISES.into(), line: 1, what }];
    };
    let promises = entries(&page.text);
    if promises.is_empty() {
        return vec![page.finding(1, "there is no numbered promise")];
    }
    let known: BTreeSet<&str> = functions(sources).into_iter().chain(titles(sources)).collect();

    let mut findings = Vec::new();
    let mut numbers = BTreeSet::new();
    for promise in &promises {
        if !numbers.insert(promise.number()) {
            findings.push(page.finding(promise.line, "an earlier promise has this number"));
        }
        let (_, tests) = promise.text.split_once(TESTS).unwrap_or_default();
        if !names(tests).any(|name| known.contains(name)) {
            findings.push(page.finding(promise.line, "this promise names no existing test"));
        }
        // The check of names finds a function that is gone, but cannot tell a title from other text.
        let gone = names(tests).filter(|name| name.contains(' ') && !known.contains(name));
        let what = |title| format!("`{title}`: no test has this title");
        findings.extend(gone.map(|title| page.finding(promise.line, what(title))));
    }
    findings
}

/// A list item that starts with a number in bold, such as `2.1`.
struct Entry {
    line: usize,
    /// Includes the continuation lines.
    text: String,
}

impl Entry {
    fn number(&self) -> &str {
        self.text.split("**").nth(1).unwrap_or_default()
    }
}

fn entries(text: &str) -> Vec<Entry> {
    let mut entries: Vec<Entry> = Vec::new();
    let mut open = false;
    for (line, text) in (1..).zip(text.lines()) {
        if is_numbered(text) {
            entries.push(Entry { line, text: text.to_owned() });
            open = true;
        } else if text.starts_with(' ') && open {
            if let Some(entry) = entries.last_mut() {
                entry.text.push_str(text);
            }
        } else {
            open = false;
        }
    }
    entries
}

fn is_numbered(line: &str) -> bool {
    line.strip_prefix("* **").is_some_and(|rest| rest.starts_with(|c: char| c.is_ascii_digit()))
}

/// The names in backticks, without their modules.
fn names(text: &str) -> impl Iterator<Item = &str> {
    let quoted = text.split('`').skip(1).step_by(2);
    quoted.map(|path| path.rsplit("::").next().unwrap_or(path).trim_end_matches("()"))
}

/// The names of all functions, in Rust, Python and Go.
fn functions(sources: &[SourceFile]) -> BTreeSet<&str> {
    let rust = sources.iter().filter(|source| source.is(&["rs"]));
    let after_fn = rust.flat_map(|source| source.text.split("fn ").skip(1));
    let python = sources.iter().filter(|source| source.is(&["py"]));
    let after_def = python.flat_map(|source| source.text.split("def ").skip(1));
    let go = sources.iter().filter(|source| source.is(&["go"]));
    let after_func = go.flat_map(|source| source.text.split("func ").skip(1));
    after_fn
        .chain(after_def)
        .chain(after_func)
        .filter_map(|text| {
            let end = text.find(|c: char| !(c.is_alphanumeric() || c == '_'))?;
            let is_function = end > 0 && text.get(end..)?.starts_with(['(', '<']);
            is_function.then(|| text.get(..end)).flatten()
        })
        .collect()
}

/// The titles of the tests in JavaScript, which have no other name.
fn titles(sources: &[SourceFile]) -> impl Iterator<Item = &str> {
    let scripts = sources.iter().filter(|source| source.is(&["mjs"]));
    let lines = scripts.flat_map(|source| source.text.lines());
    let after_test = lines.filter_map(|line| line.trim_start().strip_prefix("test(\""));
    after_test.filter_map(|text| text.split('"').next())
}

#[cfg(test)]
mod tests {
    use super::{PROMISES, unproven};
    use crate::tidy::SourceFile;
    use crate::tidy::testing::{lines, source};

    fn rust() -> SourceFile {
        source("tests/a.rs", "#[test]\nfn it_holds() {}\nfn also<T>() {}\nlet fn_name = 1;\n")
    }

    fn check(promises: &str, code: SourceFile) -> Vec<usize> {
        lines(&unproven(&[source(PROMISES, promises), code]))
    }

    /// A promise for each list of tests, in two lines.
    fn page(tests: &[&str]) -> String {
        let promise = |(number, tests)| format!("* **1.{number}** Holds.\n  * Tests: {tests}");
        (1..).zip(tests).map(promise).collect::<Vec<_>>().join("\n")
    }

    #[test]
    fn a_promise_without_an_existing_test_is_found() {
        let tests = ["`it_holds`", "`it_hold`", "`tests::also()`", "", "`gone`,\n    `it_holds`"];
        assert_eq!(check(&page(&tests), rust()), [3, 7]);
    }

    #[test]
    fn a_function_in_the_text_of_a_promise_or_after_it_proves_nothing() {
        assert_eq!(check("* **1.1** `it_holds`.\n\n* Tests: `it_holds`\n", rust()), [1]);
    }

    #[test]
    fn a_test_in_python_proves_a_promise() {
        let code = source("test.py", "def test_a():\n    test_c()\nasync def test_b(url):\n");
        assert_eq!(check(&page(&["`test_a`", "`test_b`", "`test_c`"]), code), [5]);
    }

    #[test]
    fn a_test_in_go_proves_a_promise() {
        let code = source("a_test.go", "func TestA(t *testing.T) {\n\tTestB(t)\n}\n");
        assert_eq!(check(&page(&["`TestA`", "`TestB`"]), code), [3]);
    }

    #[test]
    fn a_test_in_javascript_proves_a_promise_and_each_title_must_exist() {
        let code = source("a.test.mjs", "test(\"it holds\", () => {});\n// it is gone\n");
        assert_eq!(check(&page(&["`it holds`", "`it holds`, `it is gone`"]), code), [3]);
    }

    #[test]
    fn a_repeated_number_is_found() {
        let promise = page(&["`it_holds`"]);
        assert_eq!(check(&format!("{promise}\n{promise}"), rust()), [3]);
    }

    #[test]
    fn a_page_without_promises_proves_nothing() {
        assert_eq!(check("2026 was a year.\n\n* **No number.**\n", rust()), [1]);
        assert_eq!(unproven(&[])[0].to_string(), format!("{PROMISES}:1: there is no such file"));
    }
}
