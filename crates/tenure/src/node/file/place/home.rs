//! The directory of this user's own store.

use std::{
    ffi::OsStr,
    fs, io,
    os::unix::ffi::OsStrExt as _,
    path::{Path, PathBuf},
};

use super::{Unfit, directory::make_private};

/// `~/.local/state/tenure` in the home directory of the user's account. Creates it if necessary.
///
/// A runtime directory such as `$XDG_RUNTIME_DIR` is not used, since cron jobs lack it. The home in
/// `/etc/passwd` is preferred to `$HOME`, since `sudo` may keep another user's `$HOME`.
pub(super) fn own_directory() -> Result<PathBuf, Unfit> {
    let user = rustix::process::geteuid().as_raw();
    let home = home_in_passwd(user)?.or_else(std::env::home_dir);
    let home = home.filter(|home| !home.as_os_str().is_empty()).ok_or(Unfit::NoHome(user))?;
    if !home.is_absolute() {
        return Err(Unfit::RelativeHome(home));
    }
    let directory = home.join(".local/state/tenure");
    make(&directory)?;
    Ok(directory)
}

/// The home directory of the user's account, if it has one.
///
/// # Errors
///
/// Fails if `/etc/passwd` exists but cannot be read, for example for lack of a file descriptor.
/// Falling back to `$HOME` could select a different store from that of other processes, so the
/// locks would not exclude them.
fn home_in_passwd(user: u32) -> Result<Option<PathBuf>, Unfit> {
    let accounts = match fs::read(ACCOUNTS) {
        Ok(accounts) => accounts,
        Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(None),
        Err(error) => return Err(Unfit::Io(ACCOUNTS.into(), error)),
    };
    // Parse bytes and not text, since names may be in any encoding.
    Ok(accounts.split(|byte| *byte == b'\n').find_map(|account| {
        let mut fields = account.split(|byte| *byte == b':');
        let number = std::str::from_utf8(fields.nth(2)?).ok()?.parse::<u32>().ok()?;
        let home = fields.nth(2)?;
        (number == user && home.starts_with(b"/")).then(|| OsStr::from_bytes(home).into())
    }))
}

const ACCOUNTS: &str = "/etc/passwd";

/// Creates each missing directory, private to this user.
fn make(directory: &Path) -> Result<(), Unfit> {
    let missing: Vec<_> = directory.ancestors().skip(1).take_while(|one| !one.exists()).collect();
    missing.into_iter().rev().try_for_each(make_private)?;
    make_private(directory)
}
