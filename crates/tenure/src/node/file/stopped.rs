//! Finds processes that a signal, such as SIGSTOP, has frozen while they held the store's file
//! lock.

use std::{
    error::Error,
    fmt, fs,
    io::{self, Read as _},
    os::unix::fs::MetadataExt as _,
    sync::{Mutex, PoisonError},
};

use tenure_core::Shown;

use super::place::Identity;

/// The frozen process, if any, that blocked the last op. The engine adds it to the error if the op
/// times out before the store's thread answers.
#[derive(Debug, Default)]
pub(super) struct Obstacle(Mutex<Option<StoppedHolder>>);

impl Obstacle {
    /// Searches for a frozen process that has locked one of these files. Skips the search if the
    /// process found earlier is still frozen.
    pub(super) fn search(&self, files: impl Iterator<Item = Identity>) {
        if self.get().is_some_and(|known| stopped_name(known.pid).is_some()) {
            return;
        }
        self.set(StoppedHolder::find(files));
    }

    pub(super) fn clear(&self) {
        self.set(None);
    }

    fn set(&self, holder: Option<StoppedHolder>) {
        *self.0.lock().unwrap_or_else(PoisonError::into_inner) = holder;
    }

    pub(super) fn get(&self) -> Option<StoppedHolder> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner).clone()
    }
}

/// A frozen process that keeps the store locked.
///
/// SIGSTOP and Ctrl-Z can stop a process inside its transaction, which takes some 50 µs. Then
/// nobody can use the store until the process continues or ends. Only the user can decide which,
/// since it may have been stopped on purpose. So the error names the process, and no signal is
/// sent.
#[derive(Clone, Debug)]
pub(super) struct StoppedHolder {
    pid: u32,
    name: String,
}

impl StoppedHolder {
    /// Finds the frozen process that holds a lock on one of these files or directories.
    ///
    /// Only the inode is matched in `/proc/locks`, since on some file systems it shows other device
    /// numbers than `stat` does. The device is then checked through the files that the process has
    /// open. If those cannot be read, as for another user's process, no process is found.
    fn find(mut files: impl Iterator<Item = Identity>) -> Option<Self> {
        let locks = file_locks().ok()?;
        files.find_map(|file| {
            let mut holders = locks.lines().filter_map(|lock| holder(lock, file.1));
            holders.find_map(|pid| {
                let name = stopped_name(pid)?;
                has_open(pid, file).then_some(Self { pid, name })
            })
        })
    }
}

impl fmt::Display for StoppedHolder {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { pid, name } = self;
        write!(
            f,
            "process {pid} ({name}) is stopped during its transaction: continue it with \
             `kill -CONT {pid}`, or end it"
        )
    }
}

impl Error for StoppedHolder {}

/// Reads `/proc/locks` in few system calls: each one suspends all file locking, and lines can be
/// skipped between two calls. The buffer is allocated up front, since reading would otherwise begin
/// with a few bytes at a time.
fn file_locks() -> io::Result<String> {
    let mut locks = String::with_capacity(16 * 1_024);
    fs::File::open("/proc/locks")?.read_to_string(&mut locks)?;
    Ok(locks)
}

/// The process in a line of `/proc/locks`, if the line is about this inode: `1: POSIX  ADVISORY
/// WRITE 4711 fe:01:131072 0 EOF`.
fn holder(lock: &str, inode: u64) -> Option<u32> {
    let mut fields = lock.split_ascii_whitespace().skip(4);
    let pid = fields.next()?.parse().ok()?;
    let is_this = fields.next()?.rsplit(':').next()?.parse() == Ok(inode);
    is_this.then_some(pid)
}

/// The name of a process, if it is stopped by a signal (state `T`).
fn stopped_name(pid: u32) -> Option<String> {
    let stat = fs::read_to_string(format!("/proc/{pid}/stat")).ok()?;
    // "PID (name) STATE …", where the name may contain anything.
    let (before, state) = stat.rsplit_once(") ")?;
    let (_, name) = before.split_once(" (")?;
    state.starts_with('T').then(|| Shown::new(name).to_string())
}

fn has_open(pid: u32, file: Identity) -> bool {
    let descriptors = fs::read_dir(format!("/proc/{pid}/fd"));
    descriptors.into_iter().flatten().flatten().any(|descriptor| {
        // `metadata` follows the link to the open file, even if its path has changed.
        let open = fs::metadata(descriptor.path());
        open.is_ok_and(|open| (open.dev(), open.ino()) == file)
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn lines_of_other_files_name_no_process() {
        let line = "1: POSIX  ADVISORY  WRITE 4711 fe:01:131072 1073741826 1073742335";
        assert_eq!(holder(line, 131_072), Some(4711));
        assert_eq!(holder(line, 131_073), None);
        // A waiter's line has an arrow before its kind.
        assert_eq!(holder("1: -> POSIX  ADVISORY  WRITE 4711 fe:01:131072 0 0", 131_072), None);
        assert_eq!(holder("", 1), None);
    }

    #[cfg(target_os = "linux")]
    #[test]
    fn a_file_is_known_by_its_device_as_well_as_its_inode() {
        let file = fs::File::open("/proc/self/exe").unwrap();
        let (device, inode) = file.metadata().map(|file| (file.dev(), file.ino())).unwrap();
        let own = std::process::id();
        assert!(has_open(own, (device, inode)));
        assert!(!has_open(own, (device + 1, inode)));
        assert!(!has_open(own, (device, inode + 1)));
    }
}
