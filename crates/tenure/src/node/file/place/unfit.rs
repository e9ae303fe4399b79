//! The reasons why a path is not safe for the embedded store.

use std::{io, path::PathBuf};

use crate::error::{NodeErrorKind, is_shortage};

/// Why a path is not safe for the embedded store. Most messages also say what to do.
#[derive(Debug, thiserror::Error)]
pub(in crate::node::file) enum Unfit {
    #[error(
        "{path} belongs to another user (uid {1}); put the store into a directory of your own",
        path = .0.display()
    )]
    Owner(PathBuf, u32),
    #[error(
        "other users can write to {path} (mode {1:03o}), so they could replace the store; run \
         `chmod go-w {path}`",
        path = .0.display()
    )]
    Writable(PathBuf, u32),
    #[error(
        "other users can open {path} (mode {1:03o}), so they could keep it locked; run \
         `chmod 600 {path}`",
        path = .0.display()
    )]
    Open(PathBuf, u32),
    #[error("{path} is a symbolic link; use the path of its target", path = .0.display())]
    Link(PathBuf),
    #[error(
        "{path} is a symbolic link of another user (uid {1}), who could redirect it; use the path \
         of its target",
        path = .0.display()
    )]
    OthersLink(PathBuf, u32),
    #[error("{path} leads through too many symbolic links", path = .0.display())]
    Loop(PathBuf),
    #[error(
        "{path} has {1} hard links, and SQLite would keep a separate journal for each; \
         remove the others",
        path = .0.display()
    )]
    Names(PathBuf, u64),
    #[error(
        "{path} is mounted without its journal; mount its directory instead",
        path = .0.display()
    )]
    Mounted(PathBuf),
    #[error(
        "{log} exists, so another program has put the store into SQLite's WAL mode; end that \
         program, run `sqlite3 {file} 'PRAGMA journal_mode=DELETE'`, which keeps all locks, and \
         only then remove this file if it is still there",
        log = .log.display(),
        file = .file.display()
    )]
    OtherLog { log: PathBuf, file: PathBuf },
    #[error(
        "{path} is on a file system ({1}) that is not known to be local, so file locks may not \
         work there; use a file on a local disk, or a server",
        path = .0.display()
    )]
    FileSystem(PathBuf, String),
    #[error("{path} is not a regular file", path = .0.display())]
    NotAFile(PathBuf),
    #[error(
        "the home directory of user {0} is not known; specify a file: file:///path/to/locks.db"
    )]
    NoHome(u32),
    #[error(
        "HOME is the relative path {0:?}, so the store would depend on the working directory; \
         set HOME to an absolute path, or specify a file: file:///path/to/locks.db"
    )]
    RelativeHome(PathBuf),
    #[error("{path}: {1}", path = .0.display())]
    Io(PathBuf, #[source] io::Error),
}

impl Unfit {
    pub(in crate::node::file) fn kind(&self) -> NodeErrorKind {
        match self {
            Self::Io(_, error) if is_shortage(error) => NodeErrorKind::NoResources,
            Self::Io(_, error) if error.kind() == io::ErrorKind::StorageFull => {
                NodeErrorKind::DiskFull
            }
            Self::Io(..) => NodeErrorKind::Unreachable,
            _ => NodeErrorKind::UnfitStore,
        }
    }
}
