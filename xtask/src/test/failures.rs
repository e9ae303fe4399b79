//! Finds the failed tests in the output of `cargo test`.
//!
//! The harness prints a failure after its own program, thousands of lines before the end of a
//! whole run. The summary repeats it, so that the tail of a log says what failed and why.

/// A message may dump a whole history; the full text is further up.
const LINES_OF_A_PANIC: usize = 8;

/// The name and the first panic of each failed test. Later panics are mostly consequences.
pub(super) fn first_panics(output: &str) -> Vec<String> {
    let sections = output.split("\n---- ").skip(1);
    sections.filter_map(first_panic).collect()
}

fn first_panic(section: &str) -> Option<String> {
    let (test, printed) = section.split_once(" stdout ----\n")?;
    let panic = printed
        .lines()
        .take_while(|line| *line != "failures:")
        .skip_while(|line| !line.contains(" panicked at "))
        .take_while(|line| !ends_the_message(line))
        .take(LINES_OF_A_PANIC);
    let mut lines = vec![format!("FAILED {test}")];
    lines.extend(panic.map(|line| format!("    {line}")));
    Some(lines.join("\n"))
}

fn ends_the_message(line: &str) -> bool {
    line.is_empty() || line == "stack backtrace:" || line.starts_with("note: run with")
}

#[cfg(test)]
mod tests {
    use super::first_panics;

    const OUTPUT: &str = "\
test lease::renews ... FAILED

failures:

---- lease::renews stdout ----
a line of the test's own

thread '<unnamed>' (7) panicked at tests/lease.rs:9:5:
the lease has ended
stack backtrace:
   0: rust_begin_unwind

thread 'lease::renews' (6) panicked at tests/lease.rs:4:1:
a scoped thread panicked

---- key::is_refused stdout ----
note: test did not panic as expected

failures:
    key::is_refused
    lease::renews

thread 'of another program' panicked at src/main.rs:1:1:
";

    #[test]
    fn each_failed_test_is_named_with_its_own_first_panic() {
        let renews = [
            "FAILED lease::renews",
            "    thread '<unnamed>' (7) panicked at tests/lease.rs:9:5:",
            "    the lease has ended",
        ];
        assert_eq!(first_panics(OUTPUT), [renews.join("\n"), "FAILED key::is_refused".into()]);
    }
}
