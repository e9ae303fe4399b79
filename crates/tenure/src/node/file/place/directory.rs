//! Checks who could replace the store by another file.

use std::{
    collections::VecDeque,
    ffi::OsString,
    fs, io,
    os::{
        fd::OwnedFd,
        unix::fs::{DirBuilderExt as _, MetadataExt as _},
    },
    path::{Component, Path, PathBuf},
};

use rustix::fs::{Mode, OFlags};

use super::{OWN_DIRECTORY, Unfit, give_owner, metadata};
use crate::platform;

/// The path of the directory without symbolic links. Checks that only this user and root can
/// replace any part of it.
pub(super) fn real(directory: &Path) -> Result<PathBuf, Unfit> {
    let mut rest: VecDeque<OsString> = names(directory).collect();
    let mut at = PathBuf::from("/");
    let mut links = 0;
    // A directory on the path so far that only this user and root can enter. Nobody else can reach
    // anything below it, so write permissions there do not matter.
    let mut closed = None;
    check(&at, &metadata(&at)?, true)?;
    while let Some(name) = rest.pop_front() {
        if name == ".." {
            at.pop();
            continue;
        }
        let next = at.join(name);
        let metadata = metadata(&next)?;
        if !metadata.is_symlink() {
            let is_open = !closed.as_ref().is_some_and(|closed| next.starts_with(closed));
            check(&next, &metadata, is_open)?;
            if is_open && metadata.mode() & 0o011 == 0 {
                closed = Some(next.clone());
            }
            at = next;
            continue;
        }
        links += 1;
        if links > MAX_LINKS {
            return Err(Unfit::Loop(directory.to_owned()));
        }
        if !is_trusted(metadata.uid()) {
            return Err(Unfit::OthersLink(next, metadata.uid()));
        }
        let target = fs::read_link(&next).map_err(|error| Unfit::Io(next, error))?;
        if target.is_absolute() {
            at = PathBuf::from("/");
        }
        for name in names(&target).collect::<Vec<_>>().into_iter().rev() {
            rest.push_front(name);
        }
    }
    Ok(at)
}

fn names(path: &Path) -> impl Iterator<Item = OsString> {
    path.components().filter_map(|component| match component {
        Component::Normal(name) => Some(name.to_owned()),
        Component::ParentDir => Some("..".into()),
        Component::RootDir | Component::CurDir | Component::Prefix(_) => None,
    })
}

/// Checks that only this user and root can rename the entries of a directory. `is_open` says
/// whether others may reach it. If they can also write to it, as to /tmp, it must have the sticky
/// bit.
fn check(directory: &Path, metadata: &fs::Metadata, is_open: bool) -> Result<(), Unfit> {
    if !is_trusted(metadata.uid()) {
        return Err(Unfit::Owner(directory.to_owned(), metadata.uid()));
    }
    let mode = metadata.mode() & 0o7777;
    let others_can_write = || mode & 0o002 != 0 || mode & 0o020 != 0 && !is_private_group(metadata);
    if is_open && mode & 0o1000 == 0 && others_can_write() {
        return Err(Unfit::Writable(directory.to_owned(), mode));
    }
    Ok(())
}

/// Checks that a directory belongs to this user, and that nobody else can write to it.
pub(in crate::node::file) fn check_private(directory: &Path) -> Result<(), Unfit> {
    let metadata = metadata(directory)?;
    if metadata.is_symlink() {
        return Err(Unfit::Link(directory.to_owned()));
    }
    if metadata.uid() != rustix::process::geteuid().as_raw() {
        return Err(Unfit::Owner(directory.to_owned(), metadata.uid()));
    }
    let mode = metadata.mode() & 0o7777;
    if mode & 0o022 != 0 {
        return Err(Unfit::Writable(directory.to_owned(), mode));
    }
    Ok(())
}

/// Creates a private directory of this user unless it exists, regardless of the umask.
pub(in crate::node::file) fn make_private(directory: &Path) -> Result<(), Unfit> {
    match fs::DirBuilder::new().mode(OWN_DIRECTORY).create(directory) {
        Ok(()) => {}
        Err(error) if error.kind() == io::ErrorKind::AlreadyExists => {}
        Err(error) => return Err(Unfit::Io(directory.to_owned(), error)),
    }
    give_owner(directory, OWN_DIRECTORY)?;
    check_private(directory)
}

/// An open directory, which remains the same even if its path changes.
#[derive(Debug)]
pub(in crate::node::file) struct Directory {
    path: PathBuf,
    descriptor: OwnedFd,
}

impl Directory {
    pub(in crate::node::file) fn open(path: &Path) -> io::Result<Self> {
        let flags = platform::DIRECTORY | OFlags::NOFOLLOW | OFlags::CLOEXEC;
        let descriptor = rustix::fs::open(path, flags, Mode::empty())?;
        Ok(Self { path: path.to_owned(), descriptor })
    }

    /// A short path to an entry, since the path of a socket has at most about a hundred bytes.
    pub(in crate::node::file) fn short_path(&self, name: &Path) -> PathBuf {
        platform::short_path(&self.descriptor).unwrap_or_else(|| self.path.clone()).join(name)
    }
}

fn is_trusted(user: u32) -> bool {
    [0, rustix::process::geteuid().as_raw()].contains(&user)
}

/// Whether this user is the only member of the group. Many systems create such a group for each
/// user, with a umask that permits the group to write.
fn is_private_group(metadata: &fs::Metadata) -> bool {
    let user = rustix::process::geteuid().as_raw();
    // Map each byte to a character, since names may be in any encoding. They are only compared for
    // equality.
    let read = |file| -> String {
        fs::read(file).unwrap_or_default().into_iter().map(char::from).collect()
    };
    metadata.uid() == user
        && private_group(user, metadata.gid(), &read("/etc/passwd"), &read("/etc/group"))
}

/// Whether `group` is the private group of `user`, given the contents of `/etc/passwd` and
/// `/etc/group`. Never true for root, whose group often has other members.
fn private_group(user: u32, group: u32, accounts: &str, groups: &str) -> bool {
    let field = |line: &str, number| line.split(':').nth(number).unwrap_or_default().to_owned();
    let is_number = |text: &str, number: u32| text.parse() == Ok(number);
    let mut in_it = accounts.lines().filter(|line| is_number(&field(line, 3), group));
    let (Some(own), None) = (in_it.next(), in_it.next()) else { return false };
    let name = field(own, 0);
    let mut named = groups.lines().filter(|line| is_number(&field(line, 2), group));
    let (Some(named), None) = (named.next(), named.next()) else { return false };
    let members = field(named, 3);
    user != 0
        && is_number(&field(own, 2), user)
        && field(named, 0) == name
        && (members.is_empty() || members == name)
}

/// The most symbolic links that are followed in one path, as in Linux.
const MAX_LINKS: usize = 40;

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_group_is_private_only_when_nobody_else_is_in_it() {
        let accounts = "root:x:0:0::/root:/bin/sh\nme:x:7:7::/:/bin/sh\nyou:x:8:8::/:/bin/sh\n";
        let groups = "root:x:0:\nme:x:7:\nyou:x:8:me\nstaff:x:9:me\n";
        let is_private = |user, group| private_group(user, group, accounts, groups);
        assert!(is_private(7, 7));
        assert!(!is_private(8, 8), "me is in it, too");
        assert!(!is_private(7, 8) && !is_private(7, 9) && !is_private(7, 10));
        assert!(!is_private(0, 0), "root's is shared");
        let shared = format!("{accounts}other:x:10:7::/:/bin/sh\n");
        assert!(!private_group(7, 7, &shared, groups), "the other's first group");
    }
}
