//! The tests that the soak runs: those that call `scale` or `is_soak` of the testkit.

/// Some tests of one program.
#[derive(Debug)]
pub(super) struct Job {
    pub(super) name: &'static str,
    /// The program's first file.
    pub(super) program: &'static str,
    /// Parts of the names of the tests. Each must select a test.
    pub(super) filters: &'static [&'static str],
    /// A test with this in its name belongs to another job.
    pub(super) except: Option<&'static str>,
    /// Whether a further pass can find more, by a new seed or by another timing.
    pub(super) is_random: bool,
}

/// In the order of a pass. The searches without an end come last.
pub(super) const JOBS: &[Job] = &[
    Job {
        name: "models",
        program: MODELS,
        filters: &[
            "protocol::",
            "numbered_grants::",
            "numbers::scheme::",
            "forgetting::rule::",
            "forgetting::administration::",
        ],
        except: Some(ENDLESS),
        is_random: false,
    },
    random("plans", "testing/world/src/lib.rs", &["runs::tests::"]),
    random("lua", "crates/core/tests/it/main.rs", &["property::", "guarded::comparison::random"]),
    random("walks", MODELS, &["walks::"]),
    Job {
        name: "scenarios",
        program: "testing/world/tests/scenarios/main.rs",
        filters: &[
            "handles::dropped::",
            "the_rule_for_ttls_holds_for_other_settings",
            "a_head_that_runs_is_never_passed",
            "keeps_its_rate_while_callers_give_up",
            "read_locks_of_many_keys_need_few_scripts",
        ],
        except: None,
        is_random: false,
    },
    random("calendars", "crates/tenure/src/lib.rs", &["calendar::tests::", "once::change_tests::"]),
    random(
        "library",
        "crates/tenure/tests/it/main.rs",
        &[
            "client::budget::",
            "client::close::",
            "client::exit::",
            "client::leaks::",
            "eligibility::restart::",
            "eligibility::same_server::",
            "fencing::grow::",
            "quorum::contention::",
            "store::crowd::",
            "store::flips::",
            "store::killed::",
            "store::stopped::",
            "store::waiters::",
            "wait::leaks::",
            "wait::order::",
            "wire::scripts::",
        ],
    ),
    random(
        "command",
        "crates/cli/tests/it/main.rs",
        &["signals::forwarded::", "cron_runs_the_crontab"],
    ),
    random(
        "deadlines",
        "crates/cli/tests/alone/main.rs",
        &["deadlines::quorum::", "loss::outage::", "loss::stopped::", "once::", "store::"],
    ),
    Job { name: "endless", program: MODELS, filters: &[ENDLESS], except: None, is_random: false },
];

const fn random(
    name: &'static str,
    program: &'static str,
    filters: &'static [&'static str],
) -> Job {
    Job { name, program, filters, except: None, is_random: true }
}

const MODELS: &str = "testing/models/tests/it/main.rs";

/// In the name of each search that has too many states to reach them all.
const ENDLESS: &str = "as_far_as_time_permits";

#[cfg(test)]
mod tests {
    use super::JOBS;
    use crate::command::root;

    #[test]
    fn each_program_exists() {
        for job in JOBS {
            assert!(root().join(job.program).is_file(), "{}", job.program);
        }
    }
}
