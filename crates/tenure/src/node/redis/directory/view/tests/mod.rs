//! Runs the cases that the Go client runs, too. `testing/topology/README.md` describes them.

mod bench;
mod events;

use std::{
    collections::BTreeMap,
    fs,
    panic::{AssertUnwindSafe, catch_unwind},
    path::Path,
};

use self::bench::{Bench, split_word};

/// The number of a line, and its text.
type Step<'a> = (usize, &'a str);

#[test]
fn the_view_decides_as_the_shared_cases_say() {
    // Read at run time, since the published crate lacks the files.
    let directory = Path::new(env!("CARGO_MANIFEST_DIR")).join("../../testing/topology");
    let mut count = 0;
    let mut failures = Vec::new();
    for entry in fs::read_dir(directory).expect("the cases are in the repository") {
        let path = entry.unwrap().path();
        if path.extension().is_none_or(|extension| extension != "txt") {
            continue;
        }
        let text = fs::read_to_string(&path).unwrap();
        for (name, steps) in read_cases(&text) {
            count += 1;
            if let Some(line) = failing_line(&steps) {
                failures.push(format!("{}:{line}: {name}", path.display()));
            }
        }
    }
    assert!(count > 0, "there are no cases");
    assert!(failures.is_empty(), "{}", failures.join("\n"));
}

fn read_cases(text: &str) -> BTreeMap<&str, Vec<Step<'_>>> {
    let mut cases: BTreeMap<_, Vec<_>> = BTreeMap::new();
    let mut name = "";
    for (number, line) in (1..).zip(text.lines().map(str::trim)) {
        match split_word(line) {
            ("" | "#", _) => {}
            ("case", next) if !cases.contains_key(next) => name = next,
            ("after", earlier) => {
                let steps = cases[earlier].clone();
                cases.entry(name).or_default().extend(steps);
            }
            _ => cases.entry(name).or_default().push((number, line)),
        }
    }
    cases
}

fn failing_line(steps: &[Step<'_>]) -> Option<usize> {
    let mut bench = Bench::start(steps[0].1);
    let fails = |(_, step): &&Step<'_>| catch_unwind(AssertUnwindSafe(|| bench.run(step))).is_err();
    steps[1..].iter().find(fails).map(|(number, _)| *number)
}
