//! Measures what a suite costs.

use std::path::Path;
use std::process::Command;
use std::time::Duration;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Cost {
    /// The time from its start to its end, which mostly depends on the suites beside it.
    pub(super) elapsed: Duration,
    /// The user and system time of all its processes, including compilers and servers.
    pub(super) cpu: Duration,
}

/// A command that runs its further arguments as a program, and then writes the output of the
/// shell's `times` to `file`.
pub(super) fn timing_shell(file: &Path) -> Command {
    const SCRIPT: &str = r#"
file=$1
shift
"$@"
status=$?
times >"$file"
exit "$status""#;
    let mut shell = Command::new("sh");
    shell.args(["-c", SCRIPT, "sh"]).arg(file);
    shell
}

/// Adds up the output of `times`, which has words such as `1m2.50s`.
pub(super) fn cpu_time(times: &str) -> Option<Duration> {
    let read = |word: &str| {
        let (minutes, seconds) = word.strip_suffix('s')?.split_once('m')?;
        // bash writes the decimal mark of the locale.
        let seconds = seconds.replace(',', ".").parse().ok()?;
        Some(Duration::from_mins(minutes.parse().ok()?) + Duration::from_secs_f64(seconds))
    };
    times.split_whitespace().map(read).reduce(|sum, time| Some(sum? + time?))?
}

#[cfg(test)]
mod tests {
    use std::time::Duration;
    use std::{env, fs, process};

    use super::{cpu_time, timing_shell};

    #[test]
    fn the_times_of_the_shell_and_of_its_children_are_added() {
        let times = "0m0.250000s 0m0,250s\n2m3.000000s 0m10.000000s\n";
        assert_eq!(cpu_time(times), Some(Duration::from_millis(133_500)));
    }

    #[test]
    fn a_missing_measurement_is_not_taken_for_no_time() {
        assert_eq!(cpu_time(""), None);
        assert_eq!(cpu_time("0m1s error"), None);
    }

    #[test]
    fn the_shell_counts_a_grandchild_and_keeps_the_status() {
        // The kernel ends the loop once it has used a second of CPU.
        const PROGRAM: &str = "(ulimit -t 1; while :; do :; done) 2>/dev/null; exit 7";
        let file = env::temp_dir().join(format!("tenure-times-{}", process::id()));
        let output = timing_shell(&file).args(["sh", "-c", PROGRAM]).output().unwrap();
        let times = fs::read_to_string(&file).unwrap();
        fs::remove_file(file).unwrap();
        assert_eq!(output.status.code(), Some(7));
        assert!(cpu_time(&times).unwrap() > Duration::from_millis(500), "{times}");
    }
}
