//! Files and file systems.

use std::{
    io,
    os::fd::{AsRawFd as _, OwnedFd},
    path::{Path, PathBuf},
};

use rustix::fs::{
    AtFlags, CWD, FileType, Mode, OFlags, StatxAttributes, StatxFlags, mknodat, statx,
};

/// Creates a private file unless it exists, but does not open it. Closing a file releases all locks
/// of the process on it, even those of another client's transaction.
pub(crate) fn create(file: &Path, mode: u32) -> io::Result<()> {
    match mknodat(CWD, file, FileType::RegularFile, Mode::from_raw_mode(mode), 0) {
        Ok(()) | Err(rustix::io::Errno::EXIST) => Ok(()),
        Err(error) => Err(error.into()),
    }
}

/// The type of the directory's file system, unless it is known to be local.
///
/// File locks may not work on a file system that several hosts share, or that another program or
/// kernel serves. Its users may also have different clocks since boot. Such file systems cannot all
/// be listed, so `LOCAL` lists the safe ones instead.
pub(crate) fn foreign_file_system(directory: &Path) -> io::Result<Option<String>> {
    let stat = rustix::fs::statfs(directory)?;
    let magic = u32::try_from(stat.f_type & 0xffff_ffff).unwrap_or(0);
    if LOCAL.contains(&magic) {
        return Ok(None);
    }
    let name = KNOWN.iter().find(|(known, _)| *known == magic);
    Ok(Some(name.map_or_else(|| format!("type {magic:#x}"), |(_, name)| (*name).to_owned())))
}

/// Whether something is mounted at this path. Always false before Linux 5.8.
pub(crate) fn is_mount_point(path: &Path) -> bool {
    let stat = statx(CWD, path, AtFlags::SYMLINK_NOFOLLOW, StatxFlags::empty());
    stat.is_ok_and(|stat| stat.stx_attributes.contains(StatxAttributes::MOUNT_ROOT))
}

/// The flags for opening a directory only to refer to it, and not to read it.
pub(crate) const DIRECTORY: OFlags = OFlags::DIRECTORY.union(OFlags::PATH);

/// A short path to an open directory.
#[expect(clippy::unnecessary_wraps, reason = "other systems have none")]
pub(crate) fn short_path(directory: &OwnedFd) -> Option<PathBuf> {
    Some(format!("/proc/self/fd/{}", directory.as_raw_fd()).into())
}

/// The magic numbers of the file systems that are known to be local, from linux/magic.h and the
/// file systems' own headers.
const LOCAL: [u32; 13] = [
    0xef53,      // ext2, ext3, ext4
    0x5846_5342, // xfs
    0x9123_683e, // btrfs
    0xca45_1a4e, // bcachefs
    0x2fc1_2fc1, // zfs
    0xf2f5_2010, // f2fs
    0x0102_1994, // tmpfs
    0x8584_58f6, // ramfs
    0x794c_7630, // overlayfs, whose upper layer is local
    0x5265_4973, // reiserfs
    0x3153_464a, // jfs
    0x3434,      // nilfs2
    0x2405_1905, // ubifs
];

/// Names of common file systems that are not local, for the error.
const KNOWN: [(u32, &str); 18] = [
    (0x6969, "nfs"),
    (0x517b, "smb"),
    (0xff53_4d42, "cifs"),
    (0xfe53_4d42, "smb2"),
    (0x0102_1997, "9p"),
    (0x00c3_6400, "ceph"),
    (0x5346_414f, "afs"),
    (0x0bd0_0bd0, "lustre"),
    (0x6573_5546, "fuse or virtiofs"),
    (0x7461_636f, "ocfs2"),
    (0x0116_1970, "gfs2"),
    (0x4750_4653, "gpfs"),
    (0x1983_0326, "beegfs"),
    (0x786f_4256, "vboxsf"),
    (0x7375_7245, "coda"),
    (0x4d44, "vfat"),
    (0x2011_bab0, "exfat"),
    (0x7366_746e, "ntfs3"),
];
