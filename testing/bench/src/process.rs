//! Subprocesses of this program, and resource usage of processes.

use std::{env, fs, process::Command, time::Duration};

use rustix::param::clock_ticks_per_second;
use tenure_testkit::Process;

use crate::Trouble;

/// Starts this program again, with these arguments.
pub(crate) fn subprocess(args: &[&str]) -> Result<Process, Trouble> {
    Ok(Process::try_spawn(Command::new(env::current_exe()?).args(args))?)
}

/// Waits for a line of numbers.
pub(crate) fn receive_numbers(process: &Process) -> Result<Vec<f64>, Trouble> {
    Ok(process.receive().split_whitespace().map(str::parse).collect::<Result<_, _>>()?)
}

/// The CPU time of the threads that a process has now, according to the scheduler.
pub(crate) fn scheduled_time(pid: u32) -> Result<Duration, Trouble> {
    let mut nanos = 0;
    for task in fs::read_dir(format!("/proc/{pid}/task"))? {
        let stat = fs::read_to_string(task?.path().join("schedstat"))?;
        nanos += stat.split(' ').next().ok_or("no schedstat")?.parse::<u64>()?;
    }
    Ok(Duration::from_nanos(nanos))
}

/// The CPU time of a process, with that of its threads that have ended, in steps of 10 ms.
pub(crate) fn cpu_time(pid: u32) -> Result<Duration, Trouble> {
    ticks(pid, UTIME)
}

/// The same for all processes that this one has started and waited for.
pub(crate) fn cpu_time_of_children() -> Result<Duration, Trouble> {
    ticks(std::process::id(), CUTIME)
}

/// The sum of a time in user mode and the time in the kernel that follows it.
fn ticks(pid: u32, field: usize) -> Result<Duration, Trouble> {
    let stat = fs::read_to_string(format!("/proc/{pid}/stat"))?;
    let (_, fields) = stat.rsplit_once(") ").ok_or("no stat")?;
    let times = fields.split(' ').skip(field).take(2).map(str::parse::<u64>);
    let ticks: u64 = times.sum::<Result<_, _>>()?;
    Ok(Duration::from_millis(ticks * 1_000 / clock_ticks_per_second()))
}

// Fields of proc_pid_stat(5), counted from the one after the program's name.
const UTIME: usize = 11;
const CUTIME: usize = 13;

/// The resident memory of a process, in MiB.
pub(crate) fn resident_mib(pid: u32) -> Result<f64, Trouble> {
    memory_mib(pid, "VmRSS:")
}

/// The most resident memory that a process has had, in MiB.
pub(crate) fn peak_mib(pid: u32) -> Result<f64, Trouble> {
    memory_mib(pid, "VmHWM:")
}

fn memory_mib(pid: u32, field: &str) -> Result<f64, Trouble> {
    let status = fs::read_to_string(format!("/proc/{pid}/status"))?;
    let line = status.lines().find_map(|line| line.strip_prefix(field));
    let kib = line.and_then(|line| line.split_whitespace().next()).ok_or(field)?;
    Ok(kib.parse::<f64>()? / 1_024.0)
}
