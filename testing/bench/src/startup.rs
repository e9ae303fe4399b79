//! `startup`: the time that `tenure run --local` adds to a command, compared with `flock`.

use std::{
    env,
    path::PathBuf,
    process::{Command, Stdio},
    time::Instant,
};

use tenure_testkit::TempDir;

use crate::{BenchResult, Trouble, figures::median, options::BenchOptions, placement::start_apart};

/// Runs both in turn, so that other load on the machine affects them equally.
pub(crate) fn run(options: &mut BenchOptions) -> Result<BenchResult, Trouble> {
    let rounds = options.value("rounds")?.unwrap_or(60_usize);
    let tenure: Option<PathBuf> = options.value("tenure")?;
    options.nothing_else()?;
    let mut tenure = Command::new(tenure.map_or_else(build, Ok)?);
    tenure.args(["run", "--local", "-n", "tenure-bench-startup", "--", "true"]);
    let directory = TempDir::on_disk();
    let mut flock = Command::new("flock");
    flock.arg("-n").arg(directory.path().join("lock")).arg("true");

    // Both run on the processors that the clients of other benchmarks have.
    start_apart(false, || ())?;
    let mut ours = Vec::new();
    let mut theirs = Vec::new();
    for _ in 0..WARM_UP + rounds {
        ours.push(time(&mut tenure)?);
        theirs.push(time(&mut flock)?);
    }
    let [ours, theirs] = [ours, theirs].map(|times| median(times.into_iter().skip(WARM_UP)));
    let ratio = ours / theirs;
    println!("medians: tenure run --local {ours:.2} ms, flock {theirs:.2} ms, ratio {ratio:.2}");
    println!("target: a ratio of at most {MAX_FLOCKS}");
    Ok(if ratio <= MAX_FLOCKS { BenchResult::Pass } else { BenchResult::Fail })
}

/// Runs the command once. Returns the time in milliseconds.
fn time(command: &mut Command) -> Result<f64, Trouble> {
    let began = Instant::now();
    let status = command.stdin(Stdio::null()).status().map_err(|e| format!("{command:?}: {e}"))?;
    if !status.success() {
        return Err(format!("{command:?}: {status}").into());
    }
    Ok(began.elapsed().as_secs_f64() * 1e3)
}

/// Builds the program as it is released.
pub(crate) fn build() -> Result<PathBuf, Trouble> {
    let cargo = env::var_os("CARGO").unwrap_or_else(|| "cargo".into());
    let mut command = Command::new(cargo);
    command.args(["build", "--release", "--quiet", "--package", "tenure-cli"]);
    if !command.status()?.success() {
        return Err("tenure-cli cannot be built".into());
    }
    let beside = env::current_exe()?.with_file_name("tenure");
    if beside.exists() { Ok(beside) } else { Err("no program `tenure`: give --tenure PATH".into()) }
}

/// Runs that are not measured.
const WARM_UP: usize = 3;

/// The longest time with the store, relative to `flock`, which needs only one system call.
const MAX_FLOCKS: f64 = 3.0;
