//! Asks git which files have changed.

use std::process::Command;

use crate::command::{CommandFailure, root, run_quietly};

/// The files of the working tree that differ from a commit, including new and deleted ones.
pub(super) fn since(commit: &str) -> Result<Vec<String>, CommandFailure> {
    let git = |args: &[&str]| run_quietly(Command::new("git").args(args).current_dir(root()));
    let revision = format!("{commit}^{{commit}}");
    let Ok(id) = git(&["rev-parse", "--verify", "--quiet", "--end-of-options", &revision]) else {
        let advice = "name one such as HEAD or origin/main";
        return Err(CommandFailure::new(format!("--since: {commit:?} is no commit; {advice}")));
    };
    // Git would list only the new path of a renamed file.
    let tracked = git(&["diff", "--name-only", "--no-renames", "-z", id.trim(), "--"])?;
    let untracked = git(&["ls-files", "--others", "--exclude-standard", "-z"])?;
    Ok((tracked + &untracked).split_terminator('\0').map(str::to_owned).collect())
}

/// The same for the last release. `None` in a shallow clone, which lacks its commit.
pub(super) fn since_release() -> Option<Vec<String>> {
    since(LAST_RELEASE).ok()
}

const LAST_RELEASE: &str = include_str!("../../../testing/system/last-release").trim_ascii();
