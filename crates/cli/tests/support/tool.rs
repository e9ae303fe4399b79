//! The tool under test.

use std::{
    ffi::OsString,
    io::{Read, Write},
    os::unix::process::CommandExt as _,
    path::{Path, PathBuf},
    process::{Child, Command, Stdio},
    sync::{Arc, LazyLock, Mutex},
    thread::JoinHandle,
    time::Duration,
};

use rustix::process::{Pid, Signal, getsid, kill_process, setsid};
use tenure_testkit::{Clock, Server, ServerKind, TempDir, Value, eventually, unique_key};

/// One server for all tests that do not disturb it. Each test uses its own keys.
pub(crate) fn shared() -> &'static Server {
    static SERVER: LazyLock<Server> =
        LazyLock::new(|| Server::builder(ServerKind::any()).own_session().start());
    &SERVER
}

/// The path of the program.
pub(crate) const TENURE: &str = env!("CARGO_BIN_EXE_tenure");

/// A command line of `tenure`.
#[derive(Debug)]
pub(crate) struct Tenure {
    command: Command,
    input: Vec<u8>,
}

impl Tenure {
    /// `tenure run`, without servers.
    pub(crate) fn new() -> Self {
        Self::to("run")
    }

    /// Another subcommand, without servers.
    pub(crate) fn to(name: &str) -> Self {
        let mut command = Command::new(TENURE);
        detach(&mut command);
        command.arg(name);
        for variable in ["TENURE_SERVERS", "TENURE_TOKEN", "TENURE_KEY", "TENURE_PREFIX"] {
            command.env_remove(variable);
        }
        command.stdin(Stdio::piped()).stdout(Stdio::piped()).stderr(Stdio::piped());
        Self { command, input: Vec::new() }
    }

    /// Adds `--server`, once per address.
    pub(crate) fn server(self, server: &Server) -> Self {
        self.args(["--server", &server.url()])
    }

    /// Names a server by option.
    pub(crate) fn url(self, url: &str) -> Self {
        self.args(["--server", url])
    }

    /// Sets a variable.
    pub(crate) fn env(mut self, name: &str, value: &str) -> Self {
        self.command.env(name, value);
        self
    }

    /// Gives it a wall clock of its own, as on another host.
    pub(crate) fn clock(mut self, clock: &Clock) -> Self {
        self.command.envs(clock.variables());
        self
    }

    /// Adds arguments.
    pub(crate) fn args<A: Into<OsString>>(mut self, args: impl IntoIterator<Item = A>) -> Self {
        self.command.args(args.into_iter().map(Into::into));
        self
    }

    /// Adds `-- sh -c SCRIPT`.
    pub(crate) fn sh(self, script: &str) -> Self {
        self.args(["--", "sh", "-c", script])
    }

    /// Sets the command's standard input.
    pub(crate) fn input(mut self, bytes: &[u8]) -> Self {
        bytes.clone_into(&mut self.input);
        self
    }

    /// Starts the tool and waits for its end.
    pub(crate) fn run(self) -> Ran {
        self.start().wait()
    }

    /// Starts the tool.
    pub(crate) fn start(mut self) -> Running {
        let mut child = self.command.spawn().expect("start tenure");
        let mut stdin = child.stdin.take().expect("a pipe");
        // The tool has closed its input because it does not read it. That is fine.
        _ = stdin.write_all(&self.input);
        let stdout = Output::of(child.stdout.take().expect("a pipe"));
        let stderr = Output::of(child.stderr.take().expect("a pipe"));
        Running { child, outputs: Some((stdout, stderr)) }
    }
}

/// The beginning of a command line that runs as [`detach`] says. The program is its next argument.
pub(crate) fn in_a_session() -> Command {
    let mut command = Command::new("env");
    detach(&mut command);
    command
}

/// Starts the command in a new session, since the terminal belongs to the user who runs the tests.
/// Every signal has its default action, even if the shell ignores some, as after `nohup` and `&`.
#[expect(unsafe_code, reason = "macOS has neither `setsid` nor `env --default-signal`")]
fn detach(command: &mut Command) {
    /// The highest number of a signal on Linux. Other systems have fewer, and refuse the rest.
    const LAST_SIGNAL: i32 = 64;
    let prepare = || {
        for signal in 1..=LAST_SIGNAL {
            // SAFETY: the default action runs no code of this program.
            unsafe { libc::signal(signal, libc::SIG_DFL) };
        }
        setsid()?;
        Ok(())
    };
    // SAFETY: `signal` and `setsid` are async-signal-safe, and nothing allocates.
    unsafe { command.pre_exec(prepare) };
}

/// Collects the output of a pipe while it arrives.
#[derive(Debug)]
struct Output {
    text: Arc<Mutex<Vec<u8>>>,
    reader: JoinHandle<()>,
}

impl Output {
    fn of(mut pipe: impl Read + Send + 'static) -> Self {
        let text = Arc::new(Mutex::new(Vec::new()));
        let filled = Arc::clone(&text);
        let reader = std::thread::spawn(move || {
            let mut buffer = [0; 4096];
            while let Ok(count @ 1..) = pipe.read(&mut buffer) {
                filled.lock().expect("no reader panics").extend_from_slice(&buffer[..count]);
            }
        });
        Self { text, reader }
    }

    fn so_far(&self) -> String {
        String::from_utf8_lossy(&self.text.lock().expect("no reader panics")).into_owned()
    }

    /// The whole output. The process at the other end must have exited, or exit soon.
    fn whole(&self) -> String {
        eventually(PATIENCE, "a pipe of the tool is closed", || self.reader.is_finished());
        self.so_far()
    }
}

/// A running tool. It leads a session, and dropping this kills the whole session, so that a failed
/// test leaves no process behind.
#[derive(Debug)]
pub(crate) struct Running {
    child: Child,
    outputs: Option<(Output, Output)>,
}

impl Running {
    /// Its process id.
    pub(crate) fn id(&self) -> u32 {
        self.child.id()
    }

    /// Sends the tool a signal.
    pub(crate) fn signal(&self, signal: Signal) {
        kill_process(Pid::from_child(&self.child), signal).expect("signal the tool");
    }

    /// Waits until it prints something on standard error, and returns that.
    pub(crate) fn first_words(&self) -> String {
        let message =
            || self.outputs.as_ref().map(|(_, errors)| errors.so_far()).unwrap_or_default();
        eventually(PATIENCE, "the tool prints something", || message().contains('\n'));
        message()
    }

    /// Waits until it has printed this many lines on standard output, and returns all so far.
    pub(crate) fn lines(&self, count: usize) -> Vec<String> {
        let printed =
            || self.outputs.as_ref().map(|(output, _)| output.so_far()).unwrap_or_default();
        eventually(PATIENCE, "the lines are printed", || printed().matches('\n').count() >= count);
        printed().lines().map(str::to_owned).collect()
    }

    /// Waits until it has printed this on standard error.
    pub(crate) fn until_it_says(&self, words: &str) {
        let said = || self.outputs.as_ref().map(|(_, errors)| errors.so_far()).unwrap_or_default();
        eventually(PATIENCE, words, || said().contains(words));
    }

    /// Waits until the lock is held.
    pub(crate) fn until_held(self, key: &str) -> Self {
        eventually(PATIENCE, "the lock is held", || !is_free(shared(), key));
        self
    }

    /// Waits for its end.
    pub(crate) fn wait(self) -> Ran {
        self.wait_at_most(PATIENCE)
    }

    /// Waits for its end, for at most this long.
    pub(crate) fn wait_at_most(mut self, limit: Duration) -> Ran {
        let mut status = None;
        eventually(limit, "the tool ends", || {
            status = self.child.try_wait().expect("wait for tenure");
            status.is_some()
        });
        let (stdout, stderr) = self.outputs.take().expect("it is waited for once");
        Ran {
            code: status.and_then(|status| status.code()),
            stdout: stdout.whole(),
            stderr: stderr.whole(),
        }
    }
}

impl Drop for Running {
    fn drop(&mut self) {
        end_session(Pid::from_child(&self.child));
        // It has ended, or ends now.
        _ = self.child.wait();
    }
}

/// Kills the remaining processes of a session, in whatever groups they are.
pub(crate) fn end_session(leader: Pid) {
    let members = if cfg!(target_os = "linux") {
        session(leader).map(|(pid, _)| pid).collect()
    } else {
        session_by_ps(leader)
    };
    for pid in members {
        // It may have exited just now.
        _ = kill_process(pid, Signal::KILL);
    }
}

/// The processes of a session, on a system without `/proc`.
fn session_by_ps(leader: Pid) -> Vec<Pid> {
    let listed = Command::new("ps").args(["-A", "-o", "pid="]).output().expect("run ps");
    let listed = String::from_utf8_lossy(&listed.stdout);
    let all = listed.split_whitespace().filter_map(|pid| Pid::from_raw(pid.parse().ok()?));
    all.filter(|pid| getsid(Some(*pid)) == Ok(leader)).collect()
}

/// The processes of a session, each with its line in `/proc/PID/stat`.
pub(crate) fn session(leader: Pid) -> impl Iterator<Item = (Pid, String)> {
    std::fs::read_dir("/proc").into_iter().flatten().flatten().filter_map(move |process| {
        let pid = Pid::from_raw(process.file_name().to_str()?.parse().ok()?)?;
        let stat = std::fs::read_to_string(process.path().join("stat")).ok()?;
        // "PID (name) STATE PARENT GROUP SESSION …", where the name may contain any character.
        let session = stat.rsplit(") ").next()?.split(' ').nth(3)?;
        (session.parse() == Ok(leader.as_raw_nonzero().get())).then_some((pid, stat))
    })
}

/// How the tool ended, and what it and its command printed.
#[derive(Debug)]
pub(crate) struct Ran {
    /// `None` when a signal ended the tool itself.
    pub(crate) code: Option<i32>,
    pub(crate) stdout: String,
    pub(crate) stderr: String,
}

impl Ran {
    /// Expects this exit code.
    #[track_caller]
    pub(crate) fn code(self, expected: i32) -> Self {
        assert_eq!(self.code, Some(expected), "{self:?}");
        self
    }

    /// Expects this on standard output.
    #[track_caller]
    pub(crate) fn stdout(self, expected: &str) -> Self {
        assert_eq!(self.stdout, expected, "{self:?}");
        self
    }

    /// Expects nothing on standard error.
    #[track_caller]
    pub(crate) fn silent(self) -> Self {
        assert_eq!(self.stderr, "", "{self:?}");
        self
    }

    /// Everything that it printed, in one line.
    pub(crate) fn words(&self) -> String {
        self.stdout.split_whitespace().collect::<Vec<_>>().join(" ")
    }

    /// Expects one line of the tool on standard error that contains all these parts.
    #[track_caller]
    pub(crate) fn mentions(self, parts: &[&str]) -> Self {
        let lines: Vec<_> = self.stderr.lines().collect();
        assert!(lines.len() == 1 && self.stderr.starts_with("tenure: "), "{self:?}");
        for part in parts {
            assert!(self.stderr.contains(part), "no {part:?} in {self:?}");
        }
        self
    }
}

/// Copies a program by another process. A child of another test could inherit a descriptor of this
/// one, and a program that is open for writing cannot run.
pub(crate) fn copy_program(from: &str, to: &Path) {
    let copied = Command::new("cp").arg(from).arg(to).status().unwrap();
    assert!(copied.success(), "cp {from}: {copied}");
}

/// Opens these new servers by hand: they have lost no lock.
pub(crate) fn opened<'a>(servers: impl IntoIterator<Item = &'a Server>) {
    for server in servers {
        Tenure::to("init").url(&server.url()).args(["--max-ttl", "1"]).run().code(0);
    }
}

/// A key that no other test uses.
pub(crate) fn key() -> String {
    unique_key("cli")
}

/// Whether nobody holds the lock.
pub(crate) fn is_free(server: &Server, key: &str) -> bool {
    server.cmd(&["EXISTS", key]) == Value::Int(0)
}

/// The value of the key.
pub(crate) fn value(server: &Server, key: &str) -> Value {
    server.cmd(&["GET", key])
}

/// The TTL that the key has left. Negative if it has none, or is missing.
pub(crate) fn ttl_ms(server: &Server, key: &str) -> i64 {
    let Value::Int(left) = server.cmd(&["PTTL", key]) else { panic!("no number") };
    left
}

/// When the key expires, in milliseconds since the epoch. Negative if it never does, or is missing.
pub(crate) fn expiry_ms(server: &Server, key: &str) -> i64 {
    let Value::Int(end) = server.cmd(&["PEXPIRETIME", key]) else { panic!("no number") };
    end
}

/// Whether a process exists and has not ended. It needs `/proc`.
pub(crate) fn is_running(pid: Pid) -> bool {
    let stat = std::fs::read_to_string(format!("/proc/{}/stat", pid.as_raw_nonzero()));
    // The name in parentheses may contain any character. The state follows the last parenthesis.
    stat.is_ok_and(|stat| {
        stat.rsplit(") ").next().is_some_and(|rest| !rest.starts_with(['Z', 'X']))
    })
}

/// Waits until a script has written a process id into a file.
pub(crate) fn pid_in(file: &Path) -> Pid {
    let read = || std::fs::read_to_string(file).ok()?.trim().parse().ok().and_then(Pid::from_raw);
    eventually(PATIENCE, "a process number is printed", || read().is_some());
    read().expect("it was there")
}

/// No successful test waits this long.
pub(crate) const PATIENCE: Duration = Duration::from_secs(30);

/// A script that runs until a file exists: the file for its process id, the file that ends it, and
/// the script.
pub(crate) fn controlled_script(dir: &TempDir) -> (PathBuf, PathBuf, String) {
    let ready = dir.path().join("ready");
    let done = dir.path().join("done");
    let script = format!(
        "echo $$ > {}; while [ ! -e {} ]; do sleep 0.02; done",
        ready.display(),
        done.display()
    );
    (ready, done, script)
}

/// A command that prints a line once it handles SIGTERM. At that signal it prints another, and
/// exits with success. The shell's message about the end of `sleep`, which gets the signal as well,
/// is discarded.
pub(crate) const OBEDIENT: &str =
    "exec 2>/dev/null; trap 'echo TERM; exit 0' TERM; echo ready; while :; do sleep 0.02; done";

/// The signals that the tool forwards: all with a name that end a process by default, except those
/// for its own faults, and SIGPIPE and SIGXFSZ, which the tool ignores.
pub(crate) fn handed_on() -> impl Iterator<Item = Signal> {
    let kept = [
        Signal::KILL,
        Signal::ILL,
        Signal::TRAP,
        Signal::BUS,
        Signal::FPE,
        Signal::SEGV,
        Signal::SYS,
        Signal::PIPE,
        Signal::XFSZ,
        // By default, these do not end a process.
        Signal::CHILD,
        Signal::CONT,
        Signal::STOP,
        Signal::TSTP,
        Signal::TTIN,
        Signal::TTOU,
        Signal::URG,
        Signal::WINCH,
    ];
    (1..32).filter_map(Signal::from_named_raw).filter(move |signal| !kept.contains(signal))
}
