//! One table of situations at a terminal, for `flock` and for `tenure run`.
//!
//! A stopped `flock` keeps its lock, while the lease of a stopped `tenure` expires. So the work
//! must be stopped whenever `tenure` is. The test checks that directly, and waits for no TTL.

use std::{fs, process::Command};

use rustix::fs::{Mode, OFlags, open};
use rustix::process::{Pid, Signal, kill_process};
use tenure_testkit::cli::{CTRL_C, CTRL_Z, PATIENCE, Shell, at, is_running, key, pid_in, shared};
use tenure_testkit::eventually;

use self::Step::{Answer, Background, CtrlC, CtrlZ, Foreground, Kill, Stops, TenureOnly, Wake};

#[derive(Clone, Copy, Debug)]
enum Step {
    /// Lets the prompt with this name begin.
    Wake(&'static str),
    /// Types a line, which that prompt must read.
    Answer(&'static str),
    /// The job stops, and the shell says so.
    Stops,
    /// Sends a signal to the supervisor alone.
    Kill(Signal),
    CtrlC,
    CtrlZ,
    Foreground,
    Background,
    /// A difference from flock, which the manual states.
    TenureOnly(&'static [Self]),
}

const STOP_AND_GO: &[Step] = &[CtrlZ, Stops, Foreground, CtrlZ, Stops, Background];
const PROMPT: &[Step] = &[Wake("a"), Answer("a")];
const PROMPT_AFTER_FG: &[Step] = &[Wake("a"), Stops, Foreground, Answer("a")];
const THREE_PROMPTS: &[Step] =
    &[Wake("a"), Answer("a"), Wake("b"), Answer("b"), Wake("c"), Answer("c")];

/// `$L` runs its arguments under the lock.
const SITUATIONS: &[(&str, &[Step])] = &[
    ("$L sh ask a", PROMPT),
    ("$L sh work | sh ask a", PROMPT),
    ("$L sh work | sh pager a", PROMPT),
    ("$L sh work 2>&1 >/dev/null | sh pager a", PROMPT),
    ("sh ask a | $L sh work", PROMPT),
    ("$L sh ask a c | sh pager b", THREE_PROMPTS),
    ("sh ask b | $L sh ask a c", THREE_PROMPTS),
    ("$L timeout --foreground 600 sh ask a | cat", PROMPT),
    ("x=$($L sh ask a)", PROMPT),
    ("bash -c '$L sh work | sh pager a'", PROMPT),
    ("sh -c '$L sh work & . ./ask' parent a", PROMPT),
    (
        "bash -c '$L sh work <&0 & . ./ask' parent a",
        &[Wake("a"), TenureOnly(&[Stops, Foreground]), Answer("a")],
    ),
    ("$L sh ask a &", PROMPT_AFTER_FG),
    ("$L sh work | sh ask a &", PROMPT_AFTER_FG),
    ("$L sh work", STOP_AND_GO),
    ("$L sh work | cat", STOP_AND_GO),
    ("$L sh stubborn | cat", STOP_AND_GO),
    ("$L sh -c 'sh stubborn & wait'", STOP_AND_GO),
    ("$L sh -c 'setsid sh work & wait'", STOP_AND_GO),
    ("$L sh work | sh ask a", &[CtrlZ, Stops, Foreground, Wake("a"), Answer("a")]),
    ("$L sh work &", &[Kill(Signal::TSTP), Stops, Background]),
    ("$L sh work &", &[Kill(Signal::TTIN), Stops, Background]),
    ("$L sh work &", &[Kill(Signal::TTOU), Stops, Background]),
    ("$L sh work | cat", &[CtrlC]),
];

/// They wait at named pipes, since a shell that is starting `sleep` does not show as stopped.
const SCRIPTS: [(&str, &str); 5] = [
    ("locked", "echo $PPID >supervisor; echo $$ >command; export ROLE=worker; exec \"$@\""),
    ("work", "echo $$ >worker; read x <never"),
    ("stubborn", "trap '' TSTP TTIN TTOU; . ./work"),
    ("pager", "prepare='stty -echo'; . ./ask"),
    (
        "ask",
        "echo $$ >${ROLE:-neighbour}
         for name; do
             read x <$name; $prepare </dev/tty
             read x </dev/tty; echo \"$name read $x\" >/dev/tty
         done
         read x <never",
    ),
];

#[test]
#[cfg_attr(any(not(target_os = "linux"), tenure_portable), ignore = "needs Linux")]
fn at_a_terminal_work_runs_only_under_its_lock_as_with_flock() {
    for (line, steps) in SITUATIONS {
        for locker in [Locker::Flock, Locker::Tenure] {
            eprintln!("{locker:?}: {line}: {steps:?}");
            Job::start(locker, line).follow(steps);
        }
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Locker {
    Flock,
    Tenure,
}

struct Job {
    locker: Locker,
    shell: Shell,
    key: String,
    supervisor: Pid,
    worker: Pid,
}

impl Job {
    fn start(locker: Locker, line: &str) -> Self {
        let mut shell = Shell::start();
        let key = key();
        for (name, text) in SCRIPTS {
            shell.script(name, text);
        }
        let lock = match locker {
            Locker::Flock => "flock file".to_owned(),
            Locker::Tenure => format!("$T run --ttl 10m {key}"),
        };
        shell.types(&format!("mkfifo a b c never; export L=\"{lock} sh locked\"; {line}\n"));
        let supervisor = pid_in(&shell.dir.path().join("supervisor"));
        let worker = pid_in(&shell.dir.path().join("worker"));
        // Until the other side of a pipe has started, it ignores Ctrl-Z as the shell does.
        if line.ends_with("| cat") {
            shell.wait_until_in_foreground("cat");
        } else if line.contains("| sh ask") {
            pid_in(&shell.dir.path().join("neighbour"));
        }
        Self { locker, shell, key, supervisor, worker }
    }

    fn follow(&mut self, steps: &[Step]) {
        for step in steps {
            match *step {
                Wake(name) => self.wake(name),
                Answer(name) => {
                    self.shell.types("this\n");
                    self.shell.shows(&format!("{name} read this"));
                    self.runs_alone();
                }
                Stops => self.stops(),
                Kill(signal) => kill_process(self.supervisor, signal).unwrap(),
                CtrlC => {
                    self.shell.types(CTRL_C);
                    eventually(PATIENCE, "the lock is free", || !self.is_held());
                    eventually(PATIENCE, "the work has ended", || !is_running(self.worker));
                }
                CtrlZ => self.shell.types(CTRL_Z),
                Foreground => self.resume("fg\n"),
                Background => self.resume("bg\n"),
                TenureOnly(steps) if self.locker == Locker::Tenure => self.follow(steps),
                TenureOnly(_) => {}
            }
        }
    }

    fn wake(&self, name: &str) {
        let pipe = self.shell.dir.path().join(name);
        // This fails until the prompt has opened the pipe, where it then reads an end of file.
        let is_open = || {
            open(&pipe, OFlags::WRONLY | OFlags::NONBLOCK | OFlags::CLOEXEC, Mode::empty()).is_ok()
        };
        eventually(PATIENCE, "the prompt is ready", is_open);
    }

    fn stops(&mut self) {
        eventually(PATIENCE, "the supervisor is stopped", || is_stopped(self.supervisor));
        match self.locker {
            Locker::Flock => assert!(self.is_held()),
            Locker::Tenure => {
                eventually(PATIENCE, "the work is stopped", || is_stopped(self.worker));
            }
        }
        self.shell.types("until jobs -s >list; [ -s list ]; do sleep 0.02; done; echo no''ticed\n");
        self.shell.shows("noticed\r\n");
    }

    fn resume(&mut self, line: &str) {
        self.shell.types(line);
        self.runs_alone();
    }

    fn runs_alone(&self) {
        let command = pid_in(&self.shell.dir.path().join("command"));
        for process in [self.supervisor, command, self.worker] {
            eventually(PATIENCE, "the job runs", || !is_stopped(process));
        }
        assert!(self.is_held());
    }

    /// Whether a second caller is refused.
    fn is_held(&self) -> bool {
        let code = match self.locker {
            Locker::Flock => {
                let mut flock = Command::new("flock");
                flock.args(["-n", "-E", "75", "file", "true"]).current_dir(self.shell.dir.path());
                flock.status().unwrap().code()
            }
            Locker::Tenure => at(&shared().url(), "run -n").args([&self.key, "true"]).run().code,
        };
        code == Some(75)
    }
}

/// The end of the shell's session misses a worker that has its own.
impl Drop for Job {
    fn drop(&mut self) {
        if is_running(self.worker) {
            _ = kill_process(self.worker, Signal::KILL);
        }
    }
}

fn is_stopped(process: Pid) -> bool {
    fs::read_to_string(format!("/proc/{}/stat", process.as_raw_nonzero())).unwrap().contains(") T ")
}
