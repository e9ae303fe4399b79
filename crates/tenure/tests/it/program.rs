//! Programs that tests start, stop, fork and end: this test binary, started again.
//!
//! A program is a function, and the variable `TENURE_PROGRAM` names it. The only test that the new
//! process runs calls that function. So a program needs no build target, is compiled with the
//! tests, and works from any directory. It calls [`std::process::exit`] as soon as the function
//! returns, like a normal `main`. If libtest ended the process, the library's threads would get
//! more time than in a real program.

use std::{
    collections::HashMap,
    io::{BufRead, BufReader, Write},
    path::PathBuf,
    process::{Child, Command, Stdio},
    sync::mpsc::{Receiver, channel},
    thread,
    time::Duration,
};

use rustix::process::{Pid, Signal, WaitOptions, kill_process};
use tenure_testkit::{eventually, scale};

const NAME: &str = "TENURE_PROGRAM";

/// The entrance of a program. In a normal test run it has nothing to do, and passes.
#[test]
fn entrance() {
    let Ok(name) = std::env::var(NAME) else { return };
    let programs = [
        crate::client::PROGRAMS,
        #[cfg(feature = "metrics")]
        crate::client::metrics::PROGRAMS,
        crate::eligibility::PROGRAMS,
        crate::exclusion::PROGRAMS,
        #[cfg(all(feature = "sqlite", target_os = "linux", not(tenure_portable)))]
        crate::store::PROGRAMS,
        crate::wait::PROGRAMS,
        crate::wire::hostile::PROGRAMS,
    ];
    let programs: HashMap<_, _> = programs.into_iter().flatten().copied().collect();
    programs[name.as_str()]();
    std::process::exit(0);
}

/// A setting that the test gave this program.
pub(crate) fn setting(name: &str) -> String {
    std::env::var(name).unwrap_or_else(|_| panic!("the program was not given {name}"))
}

/// Prints a line for the test, on its own line after any output of libtest.
pub(crate) fn print_line(line: &str) {
    let mut out = std::io::stdout();
    writeln!(out, "\n{MARK}{line}").expect("the test listens");
    out.flush().expect("the test listens");
}

/// Waits for a line from the test.
pub(crate) fn read_command() -> String {
    let mut line = String::new();
    std::io::stdin().read_line(&mut line).expect("the test speaks");
    line.trim_end().to_owned()
}

/// Ends a forked child after its work. None of its parent's code runs at its exit.
pub(crate) fn end_child(work: impl FnOnce() + std::panic::UnwindSafe) -> ! {
    let ended = std::panic::catch_unwind(work);
    #[expect(unsafe_code, reason = "a forked child must not run its parent's exit handlers")]
    // SAFETY: it ends the process, and nothing else.
    unsafe {
        libc::_exit(i32::from(ended.is_err()));
    }
}

/// Waits for the end of a forked child, whose work must have succeeded.
pub(crate) fn expect_success(child: i32) {
    assert!(child > 0, "cannot fork");
    let status = rustix::process::waitpid(Pid::from_raw(child), WaitOptions::empty());
    let (_, status) = status.unwrap().expect("it ended");
    assert_eq!(status.exit_status(), Some(0), "in the child");
}

/// A running program, which is killed on drop.
pub(crate) struct Program {
    child: Child,
    lines: Receiver<String>,
}

impl Program {
    pub(crate) fn start(name: &str, settings: &[(&str, &str)]) -> Self {
        Self::start_by(Command::new(this_program()), name, settings)
    }

    /// Starts it with its own small file system at the directory.
    #[cfg(all(feature = "sqlite", target_os = "linux", not(tenure_portable)))]
    pub(crate) fn start_on_small_disk(
        at: &std::path::Path,
        name: &str,
        settings: &[(&str, &str)],
    ) -> Self {
        Self::start_in(tenure_testkit::on_small_disk(at), name, settings)
    }

    /// Starts it by another command, which prepares its environment.
    #[cfg(all(feature = "sqlite", target_os = "linux", not(tenure_portable)))]
    pub(crate) fn start_in(mut world: Command, name: &str, settings: &[(&str, &str)]) -> Self {
        world.arg(this_program());
        Self::start_by(world, name, settings)
    }

    /// Starts it as process 1 of a new PID namespace. Users other than root need permission to
    /// create user namespaces.
    #[cfg(target_os = "linux")]
    pub(crate) fn start_as_init(name: &str, settings: &[(&str, &str)]) -> Self {
        let mut command = Command::new("unshare");
        command.args(["--pid", "--fork", "--kill-child"]);
        if !rustix::process::geteuid().is_root() {
            command.arg("--map-root-user");
        }
        command.arg(this_program());
        Self::start_by(command, name, settings)
    }

    fn start_by(mut command: Command, name: &str, settings: &[(&str, &str)]) -> Self {
        let mut child = command
            .args([&entrance_name(), "--exact", "--nocapture", "--test-threads=1"])
            .env(NAME, name)
            .envs(settings.iter().copied())
            .stdin(Stdio::piped())
            .stdout(Stdio::piped())
            .spawn()
            .expect("start this program again");
        let out = BufReader::new(child.stdout.take().expect("a pipe"));
        let (sender, lines) = channel();
        // The thread ends with the program, or when the test has dropped the receiver.
        thread::spawn(move || {
            for line in out.lines().map_while(Result::ok) {
                if let Some(line) = line.strip_prefix(MARK)
                    && sender.send(line.to_owned()).is_err()
                {
                    return;
                }
            }
        });
        Self { child, lines }
    }

    /// The next line that the program prints.
    ///
    /// # Panics
    ///
    /// If the program ends without a line, or prints nothing for too long.
    pub(crate) fn receive(&mut self) -> String {
        let line = self.lines.recv_timeout(patience());
        line.unwrap_or_else(|error| panic!("the program printed nothing: {error}"))
    }

    pub(crate) fn send(&mut self, line: &str) {
        let to = self.child.stdin.as_mut().expect("a pipe");
        writeln!(to, "{line}").expect("the program listens");
    }

    pub(crate) fn signal(&self, signal: Signal) {
        kill_process(Pid::from_child(&self.child), signal).expect("the program runs");
    }

    #[cfg(all(feature = "sqlite", target_os = "linux", not(tenure_portable)))]
    pub(crate) fn id(&self) -> u32 {
        self.child.id()
    }

    /// Stops the process, and waits until it has stopped.
    pub(crate) fn stop(&self) {
        self.signal(Signal::STOP);
        eventually(patience(), "the program is stopped", || self.is_stopped());
    }

    pub(crate) fn is_stopped(&self) -> bool {
        let stat = std::fs::read_to_string(format!("/proc/{}/stat", self.child.id()));
        // The name in parentheses may contain any character. The state follows the last
        // parenthesis.
        stat.expect("the program runs").rsplit(") ").next().expect("a state").starts_with('T')
    }

    /// Waits until the program ends by itself, and requires success.
    pub(crate) fn end_well(mut self) {
        let mut status = None;
        eventually(patience(), "the program ends", || {
            status = self.child.try_wait().expect("ask for the program's end");
            status.is_some()
        });
        let status = status.expect("it has ended");
        assert!(status.success(), "the program ended by {status}");
    }
}

impl Drop for Program {
    fn drop(&mut self) {
        // Both fail if it has already ended, which is fine.
        drop(self.child.kill());
        drop(self.child.wait());
    }
}

fn this_program() -> PathBuf {
    std::env::current_exe().expect("the path of this program")
}

/// The name of the entrance for libtest, which omits the crate.
fn entrance_name() -> String {
    let (_crate, module) = module_path!().split_once("::").expect("a module in a crate");
    format!("{module}::entrance")
}

const MARK: &str = "program: ";

/// Longer than any program here runs, and much longer in the soak.
fn patience() -> Duration {
    Duration::from_secs(scale(180, 3_600) as u64)
}
