//! Shortens the output of `go test -v`, which alone says how long each test took.

use std::collections::BTreeMap;
use std::fmt::Write as _;

/// Keeps only the result of a test that has passed. The lines of a failed one follow its result, as
/// they do without `-v`, and those of one that has crashed or hung come last.
pub(super) fn shortened(verbose: &str) -> String {
    let mut short = String::new();
    let mut unfinished: BTreeMap<&str, String> = BTreeMap::new();
    let mut current = None;
    for line in verbose.lines() {
        if let Some(announcement) = line.strip_prefix("=== ") {
            current = Some(test_in(announcement));
        } else if let Some(result) = line.strip_prefix("--- ") {
            let own_lines = unfinished.remove(test_in(result)).unwrap_or_default();
            _ = writeln!(short, "{line}");
            if !result.starts_with("PASS") {
                short += &own_lines;
            }
            current = None;
        } else if let Some(test) = current {
            _ = writeln!(unfinished.entry(test).or_default(), "{line}");
        } else if !line.trim_start().starts_with("--- PASS") {
            _ = writeln!(short, "{line}");
        }
    }
    for (test, lines) in unfinished {
        _ = write!(short, "--- FAIL: {test} has not ended\n{lines}");
    }
    short
}

/// The top-level test that a text such as `RUN   TestA/b` names.
fn test_in(text: &str) -> &str {
    let name = text.split_whitespace().nth(1).unwrap_or_default();
    name.split_once('/').map_or(name, |(test, _subtest)| test)
}

#[cfg(test)]
mod tests {
    use super::shortened;

    #[test]
    fn only_a_failed_test_keeps_its_lines_even_if_tests_take_turns() {
        let verbose = "\
=== RUN   TestA/one
    a_test.go:1: wrong
=== RUN   TestB
    b_test.go:1: fine
--- PASS: TestB (1.00s)
    --- PASS: TestB/one (1.00s)
=== NAME  TestA/two
    a_test.go:2: wrong again
--- FAIL: TestA (2.00s)
    --- FAIL: TestA/one (1.00s)
FAIL
";
        let short = "\
--- PASS: TestB (1.00s)
--- FAIL: TestA (2.00s)
    a_test.go:1: wrong
    a_test.go:2: wrong again
    --- FAIL: TestA/one (1.00s)
FAIL
";
        assert_eq!(shortened(verbose), short);
    }

    #[test]
    fn a_crash_is_kept_although_other_packages_follow() {
        let verbose = "=== RUN   TestA\npanic: late\n=== RUN   TestB\n--- PASS: TestB (1.00s)\n";
        let short = "--- PASS: TestB (1.00s)\n--- FAIL: TestA has not ended\npanic: late\n";
        assert_eq!(shortened(verbose), short);
    }
}
