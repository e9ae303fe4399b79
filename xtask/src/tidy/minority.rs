//! Checks that tests with several servers do not look at one of them too early.

use super::text::code;
use super::{Finding, SourceFile};

/// Finds assertions about a single server after a call that needs only a majority. The other
/// servers may lag behind.
pub(super) fn too_early(source: &SourceFile) -> Vec<Finding> {
    if !source.path.contains("/tests/it/") {
        return Vec::new();
    }
    let contains = |line: &str, parts: &[&str]| parts.iter().any(|part| line.contains(part));
    let mut may_lag = false;
    let mut in_assertion = false;
    let mut findings = Vec::new();
    for (line, text) in source.lines() {
        let text = code(text);
        let is_outside = !text.starts_with(' ');
        if is_outside || contains(text, &WAITS) {
            may_lag = false;
        }
        in_assertion |= text.contains("assert");
        let looks = contains(text, &NODES) && contains(text, &READS) || text.contains(".having(");
        if in_assertion && may_lag && looks {
            let what = "one server may lag behind the majority: call `all_catch_up` first";
            findings.push(source.finding(line, what));
        }
        // A refused attempt changes no server.
        may_lag |= contains(text, &CALLS) && !text.contains(".is_none()");
        in_assertion &= !text.ends_with([';', '}']);
    }
    findings
}

/// Library calls that change servers and return after a majority has answered.
const CALLS: [&str; 8] = [
    ".acquire()",
    ".acquire_within(",
    ".try_acquire()",
    ".steal()",
    ".extend(",
    ".resume(",
    ".release(",
    ".force_release()",
];

/// Calls that wait for all servers, or until a server has the expected state.
const WAITS: [&str; 4] = ["all_catch_up(", "until_had_by(", "becomes_free(", "eventually("];

/// How tests refer to one of several servers.
const NODES: [&str; 4] = ["node.", "(node,", "nodes.0[", "(&nodes.0["];

const READS: [&str; 8] =
    ["get(", "exists(", "pttl(", "\"GET\"", "\"EXISTS\"", "\"PTTL\"", "\"TYPE\"", "\"DEL\""];

#[cfg(test)]
mod tests {
    use super::too_early;
    use crate::tidy::testing::{lines, source};

    fn found(body: &[&str]) -> Vec<usize> {
        let text = format!("fn a_test() {{\n    {}\n}}\n", body.join("\n    "));
        lines(&too_early(&source("crates/tenure/tests/it/a.rs", &text)))
    }

    #[test]
    fn a_look_at_one_server_right_after_a_call_is_found() {
        let acquire = "let guard = lock.acquire_within(LIMIT).unwrap();";
        for look in [
            "assert!(exists(&nodes.0[2], &key));",
            "assert_eq!(nodes.0[1].cmd(&[\"DEL\", &key]).int(), 1);",
            "assert_eq!(nodes.having(&key, token), 3);",
            "nodes.0.iter().for_each(|node| assert!(!exists(node, &key)));",
        ] {
            assert_eq!(found(&[acquire, look]), [3], "{look}");
            assert_eq!(found(&[acquire, "all_catch_up(&lock);", look]), [0; 0], "{look}");
        }
        let long = ["guard.release().unwrap();", "assert!(", "    !exists(&nodes.0[0], &key),"];
        assert_eq!(found(&long), [4]);
    }

    #[test]
    fn what_cannot_lag_is_not_found() {
        let look = "assert_eq!(nodes.0[1].cmd(&[\"DEL\", &key]).int(), 1);";
        for before in [
            "assert!(lock.try_acquire().unwrap().is_none());",
            "nodes.until_had_by(&guard, 3);",
            "// guard.release()",
        ] {
            assert_eq!(found(&[before, look]), [0; 0], "{before}");
        }
        let release = "guard.release().unwrap();";
        for look in [
            "assert!(nodes.0[1].cmd(&[\"SET\", &key, \"theirs\"]).is_ok());",
            "assert!(!exists(&server, &key));",
            "let gone = || !exists(&nodes.0[1], &key);",
        ] {
            assert_eq!(found(&[release, look]), [0; 0], "{look}");
        }
    }
}
