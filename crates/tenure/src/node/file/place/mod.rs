//! Where the store is, and whether its place is safe.
//!
//! The file must belong to this user. No other user may be able to open it, or to rename or replace
//! it or a directory above it. It must have only one name and one path, since SQLite derives the
//! journal's name from the path. Each transaction checks by device and inode that the file was not
//! replaced. The file system must be on a list of local ones, and no setting overrides that.

mod directory;
mod home;
mod unfit;

use std::{
    fs, io,
    os::unix::fs::{MetadataExt as _, PermissionsExt as _},
    path::{Path, PathBuf},
};

pub(super) use self::{
    directory::{Directory, check_private, make_private},
    unfit::Unfit,
};
use crate::{address::Location, platform};

/// The device and the inode of a file.
pub(super) type Identity = (u64, u64);

/// Creates the store's file if necessary, and checks it in any case. Returns its path without
/// symbolic links, and its identity.
pub(super) fn prepare(location: &Location) -> Result<(PathBuf, Identity), Unfit> {
    let named = match location {
        Location::At(file) => file.clone(),
        Location::Own => home::own_directory()?.join("locks.db"),
    };
    let (Some(directory), Some(name)) = (named.parent(), named.file_name()) else {
        return Err(Unfit::NotAFile(named));
    };
    let directory = directory::real(directory)?;
    match platform::foreign_file_system(&directory) {
        Ok(None) => {}
        Ok(Some(name)) => return Err(Unfit::FileSystem(directory, name)),
        Err(error) => return Err(Unfit::Io(directory, error)),
    }
    let file = directory.join(name);
    let identity = prepare_file(&file)?;
    Ok((file, identity))
}

/// Creates a database's file in a safe directory if necessary, and checks it in any case.
pub(super) fn prepare_file(file: &Path) -> Result<Identity, Unfit> {
    make(file)?;
    let identity = check(file)?;
    // Check the journal too, if there is one, since SQLite would apply it to the file whoever wrote
    // it.
    match check(&beside(file, "-journal")) {
        Err(Unfit::Io(_, error)) if error.kind() == io::ErrorKind::NotFound => {}
        checked => _ = checked?,
    }
    // Refuse the files of SQLite's WAL mode, which SQLite would read instead of the store. tenure
    // never creates them.
    for suffix in ["-wal", "-shm"] {
        let log = beside(file, suffix);
        if fs::symlink_metadata(&log).is_ok() {
            return Err(Unfit::OtherLog { log, file: file.to_owned() });
        }
    }
    Ok(identity)
}

/// Checks that only this user can open the file, and that it has only one name, since SQLite looks
/// for a journal next to the name it is given. Returns the file's identity.
pub(super) fn check(file: &Path) -> Result<Identity, Unfit> {
    let of = || file.to_owned();
    let metadata = metadata(file)?;
    if metadata.is_symlink() {
        return Err(Unfit::Link(of()));
    }
    if !metadata.is_file() {
        return Err(Unfit::NotAFile(of()));
    }
    if metadata.uid() != rustix::process::geteuid().as_raw() {
        return Err(Unfit::Owner(of(), metadata.uid()));
    }
    let mode = metadata.mode() & 0o777;
    if mode & 0o077 != 0 {
        return Err(Unfit::Open(of(), mode));
    }
    if metadata.nlink() > 1 {
        return Err(Unfit::Names(of(), metadata.nlink()));
    }
    Ok((metadata.dev(), metadata.ino()))
}

/// The path of a file that SQLite or this store keeps next to the store.
pub(super) fn beside(file: &Path, suffix: &str) -> PathBuf {
    let mut name = file.to_owned().into_os_string();
    name.push(suffix);
    name.into()
}

/// Creates the file if necessary.
fn make(file: &Path) -> Result<(), Unfit> {
    platform::create(file, OWN_FILE).map_err(|error| Unfit::Io(file.to_owned(), error))?;
    if platform::is_mount_point(file) {
        return Err(Unfit::Mounted(file.to_owned()));
    }
    give_owner(file, OWN_FILE)
}

/// Restores this user's own permissions on a file or directory, which a umask may have removed.
pub(super) fn give_owner(path: &Path, rights: u32) -> Result<(), Unfit> {
    let metadata = metadata(path)?;
    let is_own = metadata.uid() == rustix::process::geteuid().as_raw();
    let mode = metadata.mode() & 0o7777;
    if !is_own || metadata.is_symlink() || mode & rights == rights {
        return Ok(());
    }
    let changed = fs::set_permissions(path, fs::Permissions::from_mode(mode | rights));
    changed.map_err(|error| Unfit::Io(path.to_owned(), error))
}

/// The identity of a file or directory.
pub(super) fn identity(path: &Path) -> Result<Identity, Unfit> {
    metadata(path).map(|metadata| (metadata.dev(), metadata.ino()))
}

fn metadata(path: &Path) -> Result<fs::Metadata, Unfit> {
    fs::symlink_metadata(path).map_err(|error| Unfit::Io(path.to_owned(), error))
}

const OWN_FILE: u32 = 0o600;
const OWN_DIRECTORY: u32 = 0o700;
