//! Identifies the boot, and the clock of this time namespace.

use std::{
    fs::{self, File},
    io::{ErrorKind, Read as _},
};

use rustix::fs::{AtFlags, StatxAttributes, StatxFlags, fstatfs, statx};

/// Why the store cannot distinguish leases of this boot from those of an earlier one.
#[derive(Debug, thiserror::Error)]
pub(crate) enum BootUnknown {
    /// Something is mounted over a kernel file, for example by `nspawn` or `LXC`.
    #[error(
        "something is mounted over {0}, so a container's boot cannot be compared with its host's; \
         use a server, or a store outside the container"
    )]
    Mounted(&'static str),
    #[error("{0} is {1:?}, which is not a boot id; use a server")]
    NoId(&'static str, String),
    #[error("{0} is {1:?}, which does not describe this process's clock; use a server")]
    NoOffset(&'static str, String),
    #[error(
        "the children of this process will be in another time namespace, so its own clock is not \
         known; start it as such a child, as `unshare --fork` does"
    )]
    BetweenNamespaces,
    #[error("{0}: {1}")]
    Io(&'static str, #[source] std::io::Error),
}

impl BootUnknown {
    /// The I/O error that caused this error, if any.
    pub(crate) const fn io(&self) -> Option<&std::io::Error> {
        match self {
            Self::Io(_, error) => Some(error),
            _ => None,
        }
    }
}

/// Reads the id of the boot, and the offset of this process's lease clock in nanoseconds.
pub(crate) fn read_boot() -> Result<(String, i64), BootUnknown> {
    let id = of_kernel(BOOT_ID)?;
    // Read the id twice and compare: a file that is mounted over the kernel's may give a new id at
    // each read.
    if !is_id(&id) || of_kernel(BOOT_ID)? != id {
        return Err(BootUnknown::NoId(BOOT_ID, id));
    }
    Ok((id, offset()?))
}

/// Whether the text looks like a boot id: five groups of hex digits.
fn is_id(text: &str) -> bool {
    let groups: Vec<_> = text.split('-').map(str::len).collect();
    groups == [8, 4, 4, 4, 12] && text.bytes().all(|byte| byte == b'-' || byte.is_ascii_hexdigit())
}

/// The offset that this process's time namespace adds to the clock.
fn offset() -> Result<i64, BootUnknown> {
    let offsets = match of_kernel(OFFSETS) {
        // The kernel has no time namespaces.
        Err(BootUnknown::Io(_, error)) if error.kind() == ErrorKind::NotFound => return Ok(0),
        offsets => offsets?,
    };
    let namespace = |name| {
        let link = fs::read_link(format!("/proc/self/ns/{name}"));
        link.map_err(|error| BootUnknown::Io("/proc/self/ns", error))
    };
    // The file shows the offsets of the namespace for this process's children. So it is usable only
    // if this process is in that same namespace.
    if namespace("time")? != namespace("time_for_children")? {
        return Err(BootUnknown::BetweenNamespaces);
    }
    offset_in(&offsets).ok_or(BootUnknown::NoOffset(OFFSETS, offsets))
}

/// The offset in nanoseconds, from the line `boottime SECONDS NANOSECONDS`.
fn offset_in(offsets: &str) -> Option<i64> {
    let mut lines = offsets.lines().map(str::split_ascii_whitespace);
    // Some kernels identify the clock by its number.
    let mut words = lines
        .find_map(|mut words| matches!(words.next(), Some("boottime" | "7")).then_some(words))?;
    let mut number = || words.next()?.parse::<i64>().ok();
    number()?.checked_mul(1_000_000_000)?.checked_add(number()?)
}

/// Reads a file of the kernel, unless something is mounted over it.
fn of_kernel(path: &'static str) -> Result<String, BootUnknown> {
    let io = |error| BootUnknown::Io(path, error);
    let mut file = File::open(path).map_err(io)?;
    let is_proc = fstatfs(&file).map_err(|error| io(error.into()))?.f_type == PROC;
    let stat = statx(&file, "", AtFlags::EMPTY_PATH, StatxFlags::empty());
    // Linux before 5.8 does not report mount points, so there only `is_proc` can detect a mount.
    let is_mounted =
        stat.is_ok_and(|stat| stat.stx_attributes.contains(StatxAttributes::MOUNT_ROOT));
    if !is_proc || is_mounted {
        return Err(BootUnknown::Mounted(path));
    }
    let mut text = String::new();
    file.read_to_string(&mut text).map_err(io)?;
    Ok(text.trim().to_owned())
}

const BOOT_ID: &str = "/proc/sys/kernel/random/boot_id";
const OFFSETS: &str = "/proc/self/timens_offsets";

/// The magic number of procfs, from linux/magic.h.
const PROC: rustix::fs::FsWord = 0x9fa0;

#[cfg(test)]
mod tests {
    use super::offset_in;

    #[test]
    fn an_offset_is_read_in_nanoseconds_or_not_at_all() {
        let offsets = |boottime: &str| format!("monotonic           5         0\n{boottime}\n");
        assert_eq!(offset_in(&offsets("boottime      100000  5")), Some(100_000_000_000_005));
        assert_eq!(offset_in(&offsets("boottime         -10  0")), Some(-10_000_000_000));
        for none in ["", "boottime 1", "boottime x 0", "boottime 9223372036854775807 0"] {
            assert_eq!(offset_in(&offsets(none)), None, "{none}");
        }
    }
}
