//! Why a transaction failed.

use std::path::{Path, PathBuf};

use rusqlite::{Error as SqlError, ErrorCode};

use crate::{
    error::{NodeErrorKind, is_shortage},
    node::file::place::Unfit,
};

/// Why a transaction failed. It changed nothing in the store.
#[derive(Debug)]
pub(in crate::node::file) enum Fault {
    /// An error of SQLite, and its kind. The kind is determined at once, since a shortage of file
    /// descriptors may be over a moment later.
    Sql(SqlError, NodeErrorKind),
    /// Other clients are using the store.
    Busy,
    /// The stored data is not what was written.
    Damaged(String),
    /// The file is intact, but not a store that this program can use.
    Unusable(String),
    /// A file is missing or not safe.
    Place(Unfit),
    /// A fault of the synced database at this path, and not of the table of locks.
    Synced(Box<Self>, PathBuf),
}

impl From<Unfit> for Fault {
    fn from(unfit: Unfit) -> Self {
        Self::Place(unfit)
    }
}

impl From<SqlError> for Fault {
    fn from(error: SqlError) -> Self {
        let kind = kind(&error);
        Self::Sql(error, kind)
    }
}

/// The cause of an error, with what to do.
#[derive(Debug, thiserror::Error)]
enum Cause {
    #[error(
        "{what}: the store is damaged; stop all programs that use it, then remove {file}",
        file = .file.display()
    )]
    Damaged { what: String, file: PathBuf },
    #[error(
        "{what}: {file} is damaged; remove this file and its journal, which costs no lock, since \
         they matter only after a power loss",
        file = .file.display()
    )]
    SyncedDamaged { what: String, file: PathBuf },
    #[error("{0}")]
    Unusable(String),
    #[error("other processes keep it busy")]
    Busy,
}

impl Fault {
    /// Returns the fault for a file that a later version of tenure has written.
    pub(in crate::node::file) fn later_layout(found: i64, known: i64) -> Self {
        Self::Unusable(format!(
            "a later version of tenure wrote it in layout {found}, and this version reads layouts \
             up to {known}; upgrade this program, and keep the file, since its locks may be held"
        ))
    }

    /// Whether the bytes of the file are not those that were written.
    pub(super) fn is_damage(&self) -> bool {
        matches!(self, Self::Damaged(_) | Self::Sql(_, NodeErrorKind::UnfitStore))
    }

    /// Whether other processes are using the store, which will pass.
    pub(in crate::node::file) fn is_busy(&self) -> bool {
        self.kind() == NodeErrorKind::Busy
    }

    /// Returns the path of the database that has the fault: the synced one, or else the store's
    /// `file`.
    pub(in crate::node::file) fn database<'a>(&'a self, file: &'a Path) -> &'a Path {
        match self {
            Self::Synced(_, synced) => synced,
            _ => file,
        }
    }

    pub(in crate::node::file) fn kind(&self) -> NodeErrorKind {
        match self {
            Self::Sql(_, kind) => *kind,
            Self::Busy => NodeErrorKind::Busy,
            Self::Damaged(_) | Self::Unusable(_) => NodeErrorKind::UnfitStore,
            Self::Place(unfit) => unfit.kind(),
            Self::Synced(fault, _) => fault.kind(),
        }
    }

    /// The cause of an error, for people.
    pub(in crate::node::file) fn cause(
        self,
        file: &Path,
    ) -> Box<dyn std::error::Error + Send + Sync> {
        let is_damage = self.is_damage();
        let damaged = |what| Cause::Damaged { what, file: file.to_owned() }.into();
        match self {
            Self::Sql(error, _) if error.sqlite_error_code() == Some(ErrorCode::NotADatabase) => {
                Cause::Unusable(error.to_string()).into()
            }
            Self::Sql(error, _) if is_damage => damaged(error.to_string()),
            Self::Sql(error, _) => error.into(),
            Self::Busy => Cause::Busy.into(),
            Self::Damaged(what) => damaged(what),
            Self::Unusable(what) => Cause::Unusable(what).into(),
            Self::Place(unfit) => unfit.into(),
            Self::Synced(fault, file) => match *fault {
                Self::Damaged(what) => Cause::SyncedDamaged { what, file }.into(),
                Self::Sql(error, NodeErrorKind::UnfitStore) => {
                    Cause::SyncedDamaged { what: error.to_string(), file }.into()
                }
                fault => fault.cause(&file),
            },
        }
    }
}

fn kind(error: &SqlError) -> NodeErrorKind {
    match error.sqlite_error_code() {
        Some(ErrorCode::DatabaseBusy | ErrorCode::DatabaseLocked) => NodeErrorKind::Busy,
        Some(ErrorCode::DiskFull) => NodeErrorKind::DiskFull,
        // SQLite does not report the reason, so check whether this process is short of resources.
        Some(ErrorCode::CannotOpen | ErrorCode::SystemIoFailure)
            if is_shortage(&std::io::Error::other("unknown")) =>
        {
            NodeErrorKind::NoResources
        }
        Some(
            ErrorCode::CannotOpen
            | ErrorCode::PermissionDenied
            | ErrorCode::ReadOnly
            | ErrorCode::SystemIoFailure,
        ) => NodeErrorKind::Unreachable,
        Some(ErrorCode::OutOfMemory) => NodeErrorKind::Refused,
        // Our SQL is valid, so a wrong value or table means that the file is damaged.
        _ => NodeErrorKind::UnfitStore,
    }
}
