//! Lets a `tenure run` tell the runs nested inside it when it will kill them, so that they can
//! release their locks first.

use std::{
    env,
    ffi::OsString,
    fs::{self, File},
    os::{fd::AsRawFd as _, unix::fs::FileExt as _},
    path::Path,
    time::Duration,
};

use rustix::fs::{MemfdFlags, memfd_create};

use crate::system::Moment;

/// The file in which a `tenure run` publishes the time at which it will kill its descendants.
///
/// That time is unknown until the lease is lost, so an environment variable cannot contain it.
/// Instead, `TENURE_DEADLINES` lists the `/proc` path of this in-memory file, after the paths of
/// all outer runs' files.
#[derive(Debug)]
pub(crate) struct Deadline(Option<File>);

impl Deadline {
    /// The variable with the paths of the files, separated by colons.
    pub(crate) const VARIABLE: &str = "TENURE_DEADLINES";

    /// Creates the file. If no descriptor is available, there is none.
    pub(crate) fn new() -> Self {
        Self(memfd_create("tenure-deadline", MemfdFlags::CLOEXEC).ok().map(File::from))
    }

    /// The value of the variable for the command.
    pub(crate) fn variable(&self) -> OsString {
        let own = self
            .0
            .as_ref()
            .map(|file| format!("/proc/{}/fd/{}", std::process::id(), file.as_raw_fd()).into());
        let outer = env::var_os(Self::VARIABLE).filter(|names| !names.is_empty());
        let names: Vec<OsString> = outer.into_iter().chain(own).collect();
        names.join(":".as_ref())
    }

    /// Publishes the time at which this process will kill its descendants.
    pub(crate) fn publish(&self, at: Moment) {
        if let Some(file) = &self.0 {
            // Fails only for a lack of memory. Nested runs are killed at that time in any case.
            _ = file
                .write_all_at(format!("{MARK}{:020}\n", at.of_start().as_nanos()).as_bytes(), 0);
        }
    }

    /// Returns the kill times that outer runs have published, each with that run's distance in
    /// levels of nesting.
    pub(crate) fn of_outer() -> Vec<(u32, Moment)> {
        let names = env::var_os(Self::VARIABLE).unwrap_or_default();
        let names: Vec<_> = env::split_paths(&names).collect();
        let published = (1..).zip(names.iter().rev());
        published.filter_map(|(levels, name)| Some((levels, Self::read(name)?))).collect()
    }

    fn read(name: &Path) -> Option<Moment> {
        // Read only regular files. The descriptor's number may have been reused for another file of
        // that process, whose read might never end.
        if !fs::metadata(name).ok()?.is_file() {
            return None;
        }
        let mut text = [0; LENGTH];
        File::open(name).ok()?.read_exact_at(&mut text, 0).ok()?;
        let nanos = std::str::from_utf8(&text).ok()?.strip_prefix(MARK)?.trim_end().parse().ok()?;
        Some(Moment::since_start(Duration::from_nanos(nanos)))
    }
}

/// The beginning of the line. Checking it guards against reading an unrelated file.
const MARK: &str = "tenure kills at ";

/// The length of the line: the mark, 20 digits and a newline.
const LENGTH: usize = MARK.len() + 21;

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_deadline_is_passed_through_the_file_system() {
        let deadline = Deadline::new();
        let name = deadline.variable();
        assert_eq!(Deadline::read(name.as_ref()), None, "not known yet");
        let at = Moment::now();
        deadline.publish(at);
        assert_eq!(Deadline::read(name.as_ref()), Some(at));
        for other in ["/proc/self/exe", "/dev/zero", "/nonexistent", "/"] {
            assert_eq!(Deadline::read(other.as_ref()), None, "{other}");
        }
    }
}
