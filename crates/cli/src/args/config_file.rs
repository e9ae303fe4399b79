//! Reads configuration files.

use std::{
    env,
    fs::{self, File},
    io::{self, Read as _},
    os::unix::fs::{MetadataExt as _, OpenOptionsExt as _},
    path::Path,
};

use rustix::fs::OFlags;

/// Reads a regular file of at most 64 KiB. Others may block the reader, or never end. `/dev/null`
/// is an empty file, as links to it say.
pub(super) fn read(path: &Path) -> io::Result<String> {
    let unfit = |what: &str| io::Error::new(io::ErrorKind::InvalidInput, what);
    // Otherwise opening a pipe without a writer would block.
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

/// The file that a path in this configuration means: `~/` is the home directory, and a relative
/// path starts beside the configuration. A file at the path as it is written comes first, since
/// existing configurations rely on the working directory.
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

/// All settings fit into a hundredth of it.
const MAX_BYTES: u64 = 64 * 1024;
