//! Runs a program in a process group that cannot outlive this process.

use std::io::{self, BufRead as _, BufReader};
use std::process::{Command, ExitStatus, Stdio};
use std::sync::mpsc::{self, RecvTimeoutError};
use std::thread;
use std::time::{Duration, Instant};

/// A command that runs `program`, and ends its process group when its standard input is closed.
/// The caller holds that pipe, so the group ends with the caller, whichever signal that gets.
///
/// After the program, the shell prints the processor time that [`processor_time`] reads.
pub(crate) fn around(program: &Command) -> Command {
    const SCRIPT: &str = r#"
exec 3<&0 </dev/null
(read -r _ <&3; kill 0) >/dev/null 2>&1 &
"$@" 3<&-
status=$?
echo "processor time, of the shell and of its programs:"
times
exit $status"#;
    let mut shell = Command::new("sh");
    shell.args(["-c", SCRIPT, "sh"]).arg(program.get_program()).args(program.get_args());
    shell.envs(program.get_envs().filter_map(|(name, value)| Some((name, value?))));
    if let Some(directory) = program.get_current_dir() {
        shell.current_dir(directory);
    }
    #[cfg(unix)]
    std::os::unix::process::CommandExt::process_group(&mut shell, 0);
    shell.stdin(Stdio::piped());
    shell
}

/// The sum of the user and system time in the last line of the output, such as `1m2.5s 0m0.3s`.
pub(crate) fn processor_time(output: &str) -> Duration {
    let time = |text: &str| {
        let (minutes, seconds) = text.strip_suffix('s')?.split_once('m')?;
        let seconds = 60.0 * minutes.parse::<f64>().ok()? + seconds.parse::<f64>().ok()?;
        Duration::try_from_secs_f64(seconds).ok()
    };
    output.lines().last().unwrap_or_default().split(' ').filter_map(time).sum()
}

/// How a program with a time limit has ended.
pub(crate) struct Outcome {
    /// `None` if it was stopped at the limit.
    pub(crate) status: Option<ExitStatus>,
    pub(crate) output: String,
}

/// Runs a program with visible output, and stops it at the limit.
pub(crate) fn run_for(program: &Command, limit: Duration) -> io::Result<Outcome> {
    let began = Instant::now();
    let mut shell = around(program).stdout(Stdio::piped()).spawn()?;
    let pipe = shell.stdout.take().ok_or(io::ErrorKind::BrokenPipe)?;
    let (sender, lines) = mpsc::channel();
    thread::spawn(move || {
        let lines = BufReader::new(pipe).split(b'\n').map_while(Result::ok);
        lines.map(|line| sender.send(line)).all(|sent| sent.is_ok())
    });
    let mut output = String::new();
    while let Some(left) = limit.checked_sub(began.elapsed()) {
        match lines.recv_timeout(left) {
            Ok(line) => {
                let line = String::from_utf8_lossy(&line) + "\n";
                print!("{line}");
                output += &line;
            }
            Err(RecvTimeoutError::Timeout) => break,
            Err(RecvTimeoutError::Disconnected) => {
                // `wait` would close the pipe first.
                let _watchdog = shell.stdin.take();
                return Ok(Outcome { status: Some(shell.wait()?), output });
            }
        }
    }
    drop(shell.stdin.take());
    shell.wait()?;
    Ok(Outcome { status: None, output })
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use super::processor_time;

    #[test]
    fn only_the_programs_count_for_the_processor_time() {
        let output = "ok\n0m1.000000s 0m1.000000s\n1m2.500000s 0m0.500000s\n";
        assert_eq!(processor_time(output), Duration::from_secs(63));
        assert_eq!(processor_time("Killed\n"), Duration::ZERO);
    }
}
