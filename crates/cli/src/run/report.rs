//! `--report`: the outcome of a run, for programs.

use std::{
    fs::File,
    io::{self, Write as _},
    os::unix::fs::OpenOptionsExt as _,
    path::Path,
    sync::mpsc::RecvTimeoutError,
    time::{Duration, Instant},
};

use rustix::fs::OFlags;
use tenure::{Holder, LockGuard, LossReason};

use super::supervise::Ended;
use crate::{
    args::ReportTarget,
    child::CommandEnd,
    exit,
    failure::{Failure, Skipped, quoted},
    json::Object,
    output,
    system::inherited,
};

/// Opens the report's file before anything else, so that an unwritable one fails early.
///
/// # Errors
///
/// A [`Failure`] that names the file.
pub(super) fn open(target: &ReportTarget) -> Result<ReportFile, Failure> {
    let (file, name) = match target {
        ReportTarget::File(path) => (writable(path), quoted(path.as_os_str().as_encoded_bytes())),
        ReportTarget::Descriptor(number) => (inherited(*number), number.to_string()),
    };
    let bad = |error: io::Error| {
        let what = format!("cannot write a report to {name}: {error}");
        Failure::new(exit::of_system(&error, exit::USAGE), what)
            .hint("--report takes a file, or an open descriptor")
    };
    let is_own = matches!(target, ReportTarget::File(_));
    file.map(|file| ReportFile { file, is_own }).map_err(bad)
}

/// Opens a file for writing. Keeps its content until the report is written.
fn writable(path: &Path) -> io::Result<File> {
    // Otherwise opening a pipe without a reader would block.
    let flags = OFlags::NONBLOCK | OFlags::NOCTTY;
    let mut options = File::options();
    options.write(true).create(true).truncate(false).custom_flags(flags.bits().cast_signed());
    options.open(path)
}

/// The destination of the report.
#[derive(Debug)]
pub(super) struct ReportFile {
    file: File,
    /// Whether the tool has opened the file by name. Its old content is then replaced.
    is_own: bool,
}

impl ReportFile {
    /// Writes the report, and gives up if nobody reads.
    ///
    /// # Errors
    ///
    /// A [`Failure`] if the report cannot be written.
    pub(super) fn write(self, record: &RunRecord, code: u8) -> Result<(), Failure> {
        let line = record.line(code);
        let written = output::start(move || self.replace(&line), None);
        let written = match written.recv_timeout(WRITING) {
            Ok(written) => written,
            Err(RecvTimeoutError::Timeout) => Err(io::ErrorKind::TimedOut.into()),
            Err(RecvTimeoutError::Disconnected) => Err(output::no_thread()),
        };
        written.map_err(|error| {
            let code = exit::of_system(&error, exit::NOT_WRITTEN);
            Failure::new(code, format!("cannot write the report: {error}"))
        })
    }

    fn replace(mut self, line: &str) -> io::Result<()> {
        // Only regular files can be truncated.
        if self.is_own && self.file.metadata()?.is_file() {
            self.file.set_len(0)?;
        }
        self.file.write_all(line.as_bytes())
    }
}

/// The record of a run.
#[derive(Debug)]
pub(super) struct RunRecord {
    key: Vec<u8>,
    outcome: &'static str,
    reason: Option<String>,
    holder: Option<Holder>,
    waited: Duration,
    acquired_at: Option<Instant>,
    held: Option<Duration>,
    fence: Option<u64>,
    end: Option<CommandEnd>,
    lost: Option<LossReason>,
    /// Whether Ctrl-C has ended the command, and should also end the surrounding script.
    pub(super) interrupts_all: bool,
}

impl RunRecord {
    pub(super) fn new(key: &[u8]) -> Self {
        Self {
            key: key.to_owned(),
            outcome: "not_started",
            reason: None,
            holder: None,
            waited: Duration::ZERO,
            acquired_at: None,
            held: None,
            fence: None,
            end: None,
            lost: None,
            interrupts_all: false,
        }
    }

    pub(super) fn waited(&mut self, waited: Duration) {
        self.waited = waited;
    }

    /// Records the message.
    pub(super) fn reason(&mut self, message: Option<&str>) {
        self.reason = message.map(ToOwned::to_owned).or_else(|| self.reason.take());
    }

    /// Records why the run has failed.
    pub(super) fn failed(&mut self, failure: &Failure) {
        self.reason(failure.message.as_deref());
        if self.acquired_at.is_some() {
            return;
        }
        self.holder.clone_from(&failure.holder);
        self.outcome = match (failure.code, &failure.message) {
            // First, since `-E` may name any code.
            _ if failure.skipped == Some(Skipped::Failed) => "failed",
            _ if failure.skipped == Some(Skipped::Busy) => "busy",
            (0, _) => "done",
            (_, None) => "interrupted",
            (exit::USAGE | exit::NOT_A_LOCK, _) => "usage",
            (exit::UNKNOWN | exit::NO_RESOURCES, _) => "unreachable",
            _ => "busy",
        };
    }

    pub(super) fn acquired(&mut self, guard: &LockGuard) {
        self.acquired_at = Some(Instant::now());
        self.fence = Some(guard.fencing_token().get());
    }

    pub(super) fn ended(&mut self, ended: &Ended) {
        self.outcome = "ended";
        self.end = Some(ended.end);
        self.held = Some(self.held());
        if let Some(reason) = &ended.lost {
            self.lost(reason);
        }
    }

    pub(super) fn lost(&mut self, reason: &LossReason) {
        self.outcome = "lost";
        self.lost = Some(reason.clone());
    }

    /// How long the lock has been held while the command ran.
    pub(super) fn held(&self) -> Duration {
        let so_far = || self.acquired_at.map(|at| at.elapsed());
        self.held.or_else(so_far).unwrap_or_default()
    }

    fn line(&self, code: u8) -> String {
        let (status, signal) = match self.end {
            Some(CommandEnd::Status(status)) => (Some(u64::from(status)), None),
            Some(CommandEnd::Signal(signal)) => (None, Some(u64::from(signal.unsigned_abs()))),
            None => (None, None),
        };
        let taken_by = match &self.lost {
            Some(LossReason::Taken { holder }) => Some(holder),
            _ => None,
        };
        Object::new()
            .key(&self.key)
            .text("outcome", Some(self.outcome))
            .text("reason", self.reason.as_deref())
            .number("exit_code", Some(code))
            .number("waited_ms", Some(milliseconds(self.waited)))
            .number("held_ms", self.acquired_at.map(|_| milliseconds(self.held())))
            .number("fence", self.fence)
            .number("child_status", status)
            .number("child_signal", signal)
            .holder("holder", self.holder.as_ref().or(taken_by))
            .text("lost", self.lost.as_ref().map(word))
            .holder("taken_by", taken_by)
            .line()
    }
}

/// The reason of a loss in one word.
fn word(reason: &LossReason) -> &'static str {
    match reason {
        LossReason::Expired => "expired",
        LossReason::Paused { .. } => "paused",
        LossReason::Gone => "gone",
        LossReason::Taken { .. } => "taken",
        LossReason::MaxHold => "max_hold",
        LossReason::Released => "released",
        _ => "stopped",
    }
}

/// How long to wait for a reader of the report, since this delays the exit code.
const WRITING: Duration = Duration::from_secs(2);

fn milliseconds(span: Duration) -> u64 {
    u64::try_from(span.as_millis()).unwrap_or(u64::MAX)
}
