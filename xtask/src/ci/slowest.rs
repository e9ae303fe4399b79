//! Finds the slowest tests in a suite's log.

/// A line for each of the slowest tests, with its elapsed time. No test runner reports CPU time.
pub(super) fn of(log: &str) -> Vec<String> {
    let mut tests: Vec<_> = log.lines().filter_map(timed_test).collect();
    tests.sort_by(|(_, one), (_, other)| other.total_cmp(one));
    tests.truncate(SHOWN);
    tests.iter().map(|(name, seconds)| format!("{seconds:>8.1} s  {name}")).collect()
}

const SHOWN: usize = 5;

/// The name and the seconds of the test whose result is in this line.
fn timed_test(line: &str) -> Option<(&str, f64)> {
    [of_rust, of_system, of_go, of_python, of_node].iter().find_map(|read| read(line))
}

/// `test NAME ... ok <1.5s>`
fn of_rust(line: &str) -> Option<(&str, f64)> {
    let (name, result) = line.strip_prefix("test ")?.split_once(" ... ")?;
    let (_, time) = result.strip_suffix("s>")?.split_once('<')?;
    Some((name.trim_end(), time.parse().ok()?))
}

/// `took 1.5s: NAME`
fn of_system(line: &str) -> Option<(&str, f64)> {
    let (time, name) = line.strip_prefix("took ")?.split_once("s: ")?;
    Some((name, time.parse().ok()?))
}

/// `--- PASS: NAME (1.5s)`
fn of_go(line: &str) -> Option<(&str, f64)> {
    let (_, test) = line.strip_prefix("--- ")?.split_once(": ")?;
    let (name, time) = test.strip_suffix("s)")?.rsplit_once(" (")?;
    Some((name, time.parse().ok()?))
}

/// `1.5s call     NAME`
fn of_python(line: &str) -> Option<(&str, f64)> {
    let (time, name) = line.split_once("s call ")?;
    Some((name.trim_start(), time.parse().ok()?))
}

/// `✔ NAME (1500ms)`
fn of_node(line: &str) -> Option<(&str, f64)> {
    let (name, time) = line.strip_prefix("✔ ")?.strip_suffix("ms)")?.rsplit_once(" (")?;
    Some((name, time.parse::<f64>().ok()? / 1000.0))
}

#[cfg(test)]
mod tests {
    use super::of;

    #[test]
    fn the_five_slowest_tests_of_all_languages_are_found() {
        let log = "\
test quick ... ok <0.001s>
test a::b ... FAILED <2.500s>
test result: ok. 2 passed; finished in 99.00s
took 4.0s: go: a lock
--- PASS: TestClose (10.25s)
    --- PASS: TestClose/twice (10.00s)
3.10s call     test_fork.py::test_child
✔ a job (once) (1200.5ms)";
        let lines = [
            "    10.2 s  TestClose",
            "     4.0 s  go: a lock",
            "     3.1 s  test_fork.py::test_child",
            "     2.5 s  a::b",
            "     1.2 s  a job (once)",
        ];
        assert_eq!(of(log), lines);
    }
}
