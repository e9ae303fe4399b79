//! Runs the cases that the Go client runs, too. `testing/eviction/README.md` describes them.

use std::{fs, path::Path, time::Duration};

use super::{Eviction, Pressure, is_on_time};
use crate::Timestamp;

#[test]
fn the_rule_for_eviction_passes_the_cases_that_both_clients_share() {
    let path = Path::new(env!("CARGO_MANIFEST_DIR")).join("../../testing/eviction/cases.txt");
    let text = fs::read_to_string(path).unwrap();
    let cases: Vec<_> = text.split("\ncase ").skip(1).collect();
    assert!(!cases.is_empty(), "no case was found");
    for case in cases {
        let (name, steps) = case.split_once('\n').unwrap();
        let mut bench = Bench::default();
        for step in steps.lines().filter(|line| !line.is_empty() && !line.starts_with('#')) {
            let words: Vec<_> = step.split(' ').collect();
            match words.as_slice() {
                ["expect", question @ .., wanted] => {
                    assert_eq!(bench.answer(question), *wanted, "{name}: {step}");
                }
                step => bench.take(step),
            }
        }
    }
}

#[derive(Default)]
struct Bench {
    eviction: Eviction,
    now: Timestamp,
}

impl Bench {
    fn take(&mut self, step: &[&str]) {
        match step {
            ["pass", ms] => self.now = self.now + Duration::from_millis(ms.parse().unwrap()),
            ["look", policy, limit, used, evicted] => {
                let reply = format!(
                    "used_memory:{used}\r\nused_memory_rss:7\r\nmaxmemory:{limit}\r\n\
                     maxmemory_policy:{policy}\r\nevicted_keys:{evicted}\r\n"
                );
                self.eviction.record_look(self.now, &reply.replace(":-", ":"));
            }
            ["hidden"] => self.eviction.record_look(self.now, ""),
            ["busy"] => self.eviction.record_failed_look(self.now),
            _ => panic!("unknown step {step:?}"),
        }
    }

    fn answer(&self, question: &[&str]) -> &'static str {
        const SCHEDULED_US: u64 = 1_800_000_000_000_000;
        let is_so = match question {
            ["locks"] => {
                return match self.eviction.pressure(self.now) {
                    None => "granted",
                    Some(Pressure::Full) => "full",
                    Some(Pressure::LimitHidden) => "limit-hidden",
                    Some(Pressure::Rising) => "rising",
                };
            }
            ["look"] => self.eviction.is_look_due(self.now, false),
            ["look-for-job"] => self.eviction.is_look_due(self.now, true),
            ["evicted"] => self.eviction.has_evicted(),
            ["on-time", "named"] => is_on_time(SCHEDULED_US, None),
            ["on-time", late_ms] => {
                let late_us = late_ms.parse::<i64>().unwrap() * 1_000;
                is_on_time(SCHEDULED_US.saturating_add_signed(late_us), Some(SCHEDULED_US))
            }
            _ => panic!("unknown question {question:?}"),
        };
        if is_so { "yes" } else { "no" }
    }
}
