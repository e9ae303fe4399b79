//! Builds and runs the tests of the Go client. A suite's arguments are for `go test`.

use std::process::Command;
use std::time::SystemTime;

use super::{DRIVERS, GOCRON, SHOP, USER, output, snippets, tool};
use crate::command::{CommandFailure, root, run, run_filtered, run_quietly, side_by_side};
use crate::install::{self, servers};
use crate::invocation::Invocation;
use crate::system;

/// Fills Go's cache, so that no compiler competes with the tests in real time.
pub(crate) fn build(_: Invocation<'_>) -> Result<(), CommandFailure> {
    install::go()?;
    run_quietly(tool("go", &root().join("go")).args(COMPILE).arg("."))?;
    let drivers = ["list", "-export", "./ours", "./seller"];
    run_quietly(tool("go", &root().join(DRIVERS)).args(drivers)).map(drop)
}

/// The same for the tests under the race detector.
pub(crate) fn build_with_race_detector(_: Invocation<'_>) -> Result<(), CommandFailure> {
    install::go()?;
    run_quietly(&mut with_race_detector(&COMPILE)).map(drop)
}

/// The same for the tests of the module [`USER`].
pub(crate) fn build_integration(_: Invocation<'_>) -> Result<(), CommandFailure> {
    run_quietly(tool("go", &root().join(USER)).args(COMPILE).arg("./...")).map(drop)
}

const COMPILE: [&str; 3] = ["list", "-export", "-test"];

/// Runs the manual's programs, and the client's tests except [`LONG`] and [`CROWDS`].
pub(crate) fn ordinary(invocation: Invocation<'_>) -> Result<(), CommandFailure> {
    run(&mut system::command(&["go", "check-scripts"]))?;
    let snippets = snippets::write_module(root(), &snippets::PAGES, "target/go-snippets")?;
    run(tool("go", &snippets).args(["vet", "./..."]))?;
    run(tool("go", &snippets).args(["test", "-vet=off", "./..."]))?;
    // Otherwise both halves could fetch a server at once.
    servers::one()?;
    let of_client = side_by_side(HALVES, |skipped| {
        let mut tests = with_race_detector(&TEST);
        // The limit is for a whole package, and the client's has hundreds of tests in each half.
        tests.args(["-timeout=20m", "-skip", &format!("{CROWDS}|{}|{skipped}", long_pattern())]);
        run_with_services(tests.args(invocation.args))
    });
    // It fails unless the first version oversells, and the others are exact.
    let shop = run(tool("go", root()).args(["run", "-C", SHOP, "."]));
    of_client.and(shop)
}

/// Runs [`LONG`] without the race detector.
pub(crate) fn long(invocation: Invocation<'_>) -> Result<(), CommandFailure> {
    let mut tests = of_root_package();
    // They mostly have one goroutine that can run, and waking a second thread costs a quarter more.
    tests.args(["-cpu=1", "-run", &long_pattern()]);
    run_at_own_servers(tests.args(invocation.args))
}

/// Runs [`LONG`] under the race detector.
pub(crate) fn long_with_race_detector(invocation: Invocation<'_>) -> Result<(), CommandFailure> {
    let mut tests = with_race_detector(&TEST);
    run_at_own_servers(tests.args(["-timeout=20m", "-run", &long_pattern()]).args(invocation.args))
}

pub(crate) fn crowds(invocation: Invocation<'_>) -> Result<(), CommandFailure> {
    run_at_own_servers(with_race_detector(&TEST).args(["-run", CROWDS]).args(invocation.args))
}

/// Runs more plans for the loops of jobs than [`long`] has time for.
pub(crate) fn loops(invocation: Invocation<'_>) -> Result<(), CommandFailure> {
    let mut tests = of_root_package();
    run_at_own_servers(
        tests.args(["-run", "TestRandomLoops", "-plans", "40"]).args(invocation.args),
    )
}

/// The gate's searches through random plans with new seeds: five minutes for calls, and two for the
/// loops of jobs. The arguments can replace their seed or their time.
pub(crate) fn search_plans(invocation: Invocation<'_>) -> Result<(), CommandFailure> {
    // A search takes far fewer than a thousand seeds a second, so no two searches share one.
    let seed = SystemTime::UNIX_EPOCH.elapsed().unwrap_or_default().as_millis().to_string();
    for (test, time) in [("TestRandomPlans", "5m"), ("TestRandomLoops", "2m")] {
        let mut search = of_root_package();
        search.env(servers::ONE_SERVER, servers::one()?).env(NO_SKIPS, "1");
        search.args(["-timeout=0", "-run", test]);
        run(search.args(["-plans.for", time, "-plans.seed", &seed]).args(invocation.args))?;
    }
    Ok(())
}

/// Repeats the client's own tests with the versions of libraries that [`USER`] selects.
pub(crate) fn client_in_user(invocation: Invocation<'_>) -> Result<(), CommandFailure> {
    run_with_services(in_user(CLIENT).args(invocation.args))
}

/// Runs the tests of the module [`USER`]: with SQL databases, Prometheus and other libraries.
pub(crate) fn integration(invocation: Invocation<'_>) -> Result<(), CommandFailure> {
    run_briefly(&mut system::with_servers(&[], in_user("./...").args(invocation.args))?)
}

/// Runs the client's own tests. They start their servers themselves, except the emulated services.
fn run_with_services(tests: &mut Command) -> Result<(), CommandFailure> {
    run_briefly(&mut with_services(tests)?)
}

/// A command that runs `tests` with the emulated services.
pub(crate) fn with_services(tests: &mut Command) -> Result<Command, CommandFailure> {
    system::with_servers(&["--only-services"], tests.env(NO_SKIPS, "1"))
}

fn run_at_own_servers(tests: &mut Command) -> Result<(), CommandFailure> {
    run_briefly(tests.env(servers::ONE_SERVER, servers::one()?).env(NO_SKIPS, "1"))
}

fn run_briefly(tests: &mut Command) -> Result<(), CommandFailure> {
    run_filtered(tests, output::shortened)
}

/// With this variable, a test fails where plain `go test` would skip it for what the host lacks.
const NO_SKIPS: &str = "TENURE_TEST_NO_SKIPS";

/// Matches the tests with thousands of callers, which are slow under the race detector.
const CROWDS: &str = "Crowd|TestASaleKeepsItsRate|TestASlowServerSlowsTheLock";

/// The tests of the root package that let hours pass, or repeat a story for each of its steps. Under
/// the race detector they take as much CPU as all others together.
const LONG: &[&str] = &[
    "TestAJobOutlastsAnOutageAtAnyStep",
    "TestAJobRunsOnceAlthoughARequestOrItsReplyIsLost",
    "TestAJobThatADeployMovesRetriesTheRunThatTheDeployHasKilled",
    "TestAJobWithoutItsRecordStartsOnlyOnTimeOrByForce",
    "TestALoopReportsAnOutageThatBeginsWhileItWaitsForTheLock",
    "TestALoopWarnsOfALockThatIsHeldForAWholePeriod",
    "TestAPrimaryWithoutReplicasCostsOneLookASecondAndNoRoundTrip",
    "TestARecordCountsOnlyWithItsReplicas",
    "TestAResultOutlastsAnOutageWhileItsLeaseLasts",
    "TestAScheduledJobMissesNoRunWhenTheClocksChange",
    "TestAScheduledJobRunsOnceAtEachTimeOnOneInstance",
    "TestAStartThatIsNotConfirmedIsWithdrawn",
    "TestAStartingLoopWarnsOfALastAttemptOnceItsLockIsFree",
    "TestAStopAtAnyStepLosesAndRepeatsNoScheduledRun",
    "TestAStopWaitsForTheResultThroughAnOutage",
    "TestATickOnABoundaryRunsOnce",
    "TestATickThatHasRunInAnotherIntervalIsRefused",
    "TestAWaitingLoopWarnsOnceOfALastAttemptThatDidNotFinish",
    "TestAfterAnOutageAScheduledJobRunsItsLatestTime",
    "TestAnUndoWithAnEntryOutlastsAnyOutage",
    "TestNoTransientErrorLeadsToALastingConclusion",
    "TestQuorumScenarios",
    "TestRandomLoops",
    "TestTheErrorRepliesThatRustRunsToo",
];

fn long_pattern() -> String {
    format!("^({})$", LONG.join("|"))
}

/// Divides the tests by name between two processes, each of which skips one half.
///
/// The tests of a process share a virtual clock, so they run one at a time, and on a busy host they
/// mostly wait for their server to be scheduled. A name that matched both would not be run.
const HALVES: [&str; 2] = ["^TestA[A-Z]", "^(Test[^A]|TestA[^A-Z]|Example|Fuzz)"];

fn of_root_package() -> Command {
    let mut go = tool("go", &root().join("go"));
    go.args(TEST).arg(".");
    go
}

fn in_user(packages: &str) -> Command {
    let mut go = tool("go", &root().join(USER));
    go.args(TEST).arg(packages);
    go
}

/// A command for the packages of both published modules.
fn with_race_detector(verb: &[&str]) -> Command {
    let mut go = Command::new("go");
    go.current_dir(root().join(GOCRON)).args(verb);
    // Optimized whatever `GOFLAGS` says, since the race detector is slow enough.
    go.args(["-race", "-gcflags=all=-dwarf=false"]).args(["./...", CLIENT]);
    go
}

/// The linters include vet. `go test` would repeat it on all dependencies.
const TEST: [&str; 4] = ["test", "-v", "-count=1", "-vet=off"];

const CLIENT: &str = "example.com/tenure/...";

#[cfg(test)]
mod tests {
    use super::LONG;
    use crate::files::sources;

    /// `go test` succeeds if a filter matches nothing, and [`super::long`] has only one package.
    #[test]
    fn each_long_test_is_in_the_root_package_and_nowhere_else() {
        let sources = sources().unwrap();
        for name in LONG {
            let definition = format!("\nfunc {name}(");
            let files = sources.iter().filter(|file| file.text.contains(&definition));
            let directories: Vec<_> = files.filter_map(|file| file.path.rsplit_once('/')).collect();
            assert!(matches!(directories[..], [("go", _)]), "{name} is in {directories:?}");
        }
    }
}
