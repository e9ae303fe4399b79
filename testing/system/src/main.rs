//! The tests with real processes. `cargo xtask` builds what they need, and starts this program.
//!
//! ```text
//! tenure-system scenarios [FILTER]         the scenarios that all of tenure's clients share
//! tenure-system faults [OPTION…] [WORD…]   the runs under faults
//! tenure-system stacks [--rust] [WORD…]    `fence` through real ORMs, and locks in real hosts
//! tenure-system migration [FILTER]         the manual's ports of other libraries' locks
//! tenure-system releases [FILTER | build | programs | freeze COMMIT]
//! tenure-system with-servers [OPTION] -- PROGRAM [ARGUMENT…]
//! tenure-system go check-scripts | write-scripts | peers
//! tenure-system compare                    other libraries and tenure under the same faults
//! tenure-system [--quick] [PEER…]          other libraries beside tenure, on the same keys
//! ```
//!
//! Without names, the last runs all peers whose tools are installed. `--quick` takes less than a
//! minute: one server, and fewer contenders for a shorter time.
//!
//! The exit code is 0 if all promises were kept, 1 if one was broken, and 2 for an error.
#![expect(clippy::print_stderr, reason = "an error is for the user")]

use std::env;
use std::process::ExitCode;

fn main() -> ExitCode {
    let words: Vec<String> = env::args().skip(1).collect();
    let outcome = match words.as_slice() {
        [first, client, _] if first == "hold" => {
            tenure_system::holders::hold(client);
            Ok(true)
        }
        [first, args @ ..] if first == tenure_system::OURS => {
            tenure_system::obey_orders(args).map(|()| true)
        }
        [first, args @ ..] if first == "sell" => tenure_system::sell(args).map(|()| true),
        [first, args @ ..] if first == "releases" => tenure_system::test_releases(args),
        [first, args @ ..] if first == "scenarios" => tenure_system::test_scenarios(args),
        [only] if only == "compare" => tenure_system::compare_under_faults().map(|()| true),
        [first, args @ ..] if first == "go" => tenure_system::test_go(args),
        [first, args @ ..] if first == "with-servers" => tenure_system::with_servers(args),
        [first, args @ ..] if first == "stacks" => tenure_system::test_stacks(args),
        [first, args @ ..] if first == "migration" => tenure_system::test_migration(args),
        [first, args @ ..] if first == "faults" => tenure_system::test_faults(args),
        _ => tenure_system::run_matrix(&words),
    };
    match outcome {
        Ok(true) => ExitCode::SUCCESS,
        Ok(false) => ExitCode::from(1),
        Err(trouble) => {
            eprintln!("tenure-system: {trouble}");
            ExitCode::from(2)
        }
    }
}
