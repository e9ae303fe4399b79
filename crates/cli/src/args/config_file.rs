//! Reads configuration files.

use std::{
    env,
    fs::{self, File},
    io::{self, Read as _},
    os::unix::fs::{MetadataExt as _, OpenOptionsExt as _},
    path::Path,
};

use rustix::fs::OFlags;

/// Reads a regular file of at most 64 KiB. Other kinds of file may block the reader, or never end.
/// The exception is `/dev/null`, so that a link to it counts as an empty file.
pub(super) fn read(path: &Path) -> io::Result<String> {
    let unfit = |what: &str| io::Error::new(io::ErrorKind::InvalidInput, what);
    // Without `NONBLOCK`, opening a pipe that has no writer would block.
    let flags = (OFlags::NONBLOCK | OFlags::NOCTTY).bits().cast_signed();
    let file = File::options().read(true).custom_flags(flags).open(path)?;
    let metadata = file.metadata()?;
    let is_null = || fs::metadata("/dev/null").is_ok_and(|null| null.rdev() == metadata.rdev());
    if !metadata.is_file() && !is_null() {
        return Err(unfit("it is not a regular file"));
    }
    let mut bytes = Vec::new();
    file.take(MAX_BYTES + 1).read_to_end(&mut bytes)?;
    if u64::try_from(bytes.len()).unwrap_or(u64::MAX) > MAX_BYTES {
        return Err(unfit("it is longer than 64 KiB"));
    }
    String::from_utf8(bytes).map_err(|_| unfit("it has another encoding; save it as UTF-8"))
}

/// Resolves a path that is written in a configuration file: `~/` is the home directory, and a
/// relative path starts in the configuration's directory. If a file exists at the path as written,
/// it takes precedence, since existing configurations rely on the working directory.
pub(super) fn resolve(configuration: &Path, written: &str) -> String {
    if Path::new(written).exists() {
        return written.to_owned();
    }
    let path = match written.strip_prefix("~/") {
        Some(rest) => env::home_dir().map(|home| home.join(rest)),
        None => configuration.parent().map(|directory| directory.join(written)),
    };
    path.as_deref().and_then(Path::to_str).unwrap_or(written).to_owned()
}

/// The size limit of a configuration file. All settings together fit into a hundredth of this size.
const MAX_BYTES: u64 = 64 * 1024;
