//! Temporary directories, and the removal of those that killed tests have left behind.

use std::env;
use std::fs::{self, DirBuilder, File};
use std::os::unix::fs::DirBuilderExt;
use std::path::{Path, PathBuf};
use std::process;
use std::sync::Once;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;

use rustix::fs::{FlockOperation, flock};

/// A private directory, which is removed on drop.
///
/// If the test process dies first, or keeps this in a `static`, the directory remains. So its owner
/// holds a lock in it, and the next process that needs a directory removes those without a lock.
#[derive(Debug)]
pub struct TempDir {
    path: PathBuf,
    _lock: File,
}

impl TempDir {
    /// Creates an empty directory.
    #[must_use]
    pub fn new() -> Self {
        static SWEPT: Once = Once::new();
        SWEPT.call_once(|| sweep(&base()));

        static NEXT: AtomicUsize = AtomicUsize::new(0);
        loop {
            let number = NEXT.fetch_add(1, Ordering::Relaxed);
            let path = base().join(format!("{PREFIX}{}-{number}", process::id()));
            match DirBuilder::new().mode(0o700).create(&path) {
                Ok(()) => {
                    let lock = File::create(path.join(LOCK)).expect("make a lock file");
                    flock(&lock, FlockOperation::NonBlockingLockExclusive)
                        .expect("lock a directory just made");
                    return Self { path, _lock: lock };
                }
                // An earlier process with the same id has left it behind.
                Err(e) if e.kind() == std::io::ErrorKind::AlreadyExists => {}
                Err(e) => panic!("cannot make the directory {}: {e}", path.display()),
            }
        }
    }

    /// The absolute path.
    #[must_use]
    pub fn path(&self) -> &Path {
        &self.path
    }
}

impl Default for TempDir {
    fn default() -> Self {
        Self::new()
    }
}

impl Drop for TempDir {
    fn drop(&mut self) {
        // If this fails, a later process removes the directory.
        drop(fs::remove_dir_all(&self.path));
    }
}

/// The system's temporary directory, unless its path is too long for Unix sockets.
pub(crate) fn base() -> PathBuf {
    let dir = env::temp_dir();
    if dir.as_os_str().len() <= MAX_BASE { dir } else { PathBuf::from("/tmp") }
}

fn sweep(base: &Path) {
    for entry in fs::read_dir(base).into_iter().flatten().flatten() {
        let ours = entry.file_name().to_string_lossy().starts_with(PREFIX);
        // A directory is created before it is locked, so recent ones are skipped.
        let old = entry
            .metadata()
            .and_then(|m| m.modified())
            .is_ok_and(|at| at.elapsed().is_ok_and(|age| age > YOUNG));
        if ours && old && !is_locked(&entry.path()) {
            drop(fs::remove_dir_all(entry.path()));
        }
    }
}

fn is_locked(dir: &Path) -> bool {
    File::open(dir.join(LOCK))
        .is_ok_and(|file| flock(&file, FlockOperation::NonBlockingLockExclusive).is_err())
}

const PREFIX: &str = "tenure-test-";
const LOCK: &str = "owner.lock";
/// Far longer than it takes to lock a new directory.
const YOUNG: Duration = Duration::from_secs(60);
/// The path of a Unix socket has at most 107 bytes, and ours append fewer than 40.
const MAX_BASE: usize = 64;
