//! Runs a program in a process group that cannot outlive this process.

use std::io::{self, BufRead as _, BufReader};
use std::process::{Command, ExitStatus, Stdio};
use std::sync::mpsc::{self, RecvTimeoutError};
use std::thread;
use std::time::{Duration, Instant};

/// A command that runs `program`, and ends its process group when its standard input is closed.
/// The caller holds that pipe, so the group ends with the caller, whichever signal that gets.
pub(crate) fn around(program: &Command) -> Command {
    const SCRIPT: &str = r#"
exec 3<&0 </dev/null
(read -r _ <&3; kill 0) >/dev/null 2>&1 &
"$@" 3<&-"#;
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
