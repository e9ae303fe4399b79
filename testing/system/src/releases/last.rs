//! The last release. `docs/contributing/compatibility.md` says how to move on to the next one.

use std::path::PathBuf;

use tenure_testkit::workspace_dir;

/// Its commit. xtask reads the same file.
pub(crate) const COMMIT: &str = include_str!("../../last-release").trim_ascii();

/// Where its sources and its programs are kept between runs.
pub(super) fn dir() -> PathBuf {
    work_dir().join(COMMIT)
}

/// Its files, as `git archive` gives them.
pub(super) fn source() -> PathBuf {
    dir().join("source")
}

/// The directory of the programs that use each of its public names.
pub(super) fn signatures() -> PathBuf {
    workspace_dir().join("testing/system/signatures")
}

/// The directory of everything that this program builds.
pub(super) fn work_dir() -> PathBuf {
    workspace_dir().join("target/compat")
}
