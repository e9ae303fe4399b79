//! Creates the client.

use std::ffi::OsStr;

use tenure::{Client, Lock, Share, options::ClientBuilder};

use crate::{
    args::ServerArgs,
    exit,
    failure::{Failure, of_config},
    messages::print_message,
};

/// Creates a client for this address or list of addresses. Sends nothing. Prints warnings about the
/// addresses.
///
/// # Errors
///
/// A [`Failure`] that explains what is wrong with the address, without repeating possible secrets.
pub(crate) fn connect(server: &ServerArgs) -> Result<Client, Failure> {
    let client = connect_silently(server)?;
    client.warnings().iter().for_each(|warning| print_message(warning));
    Ok(client)
}

/// Like [`connect`], but leaves the warnings to the caller.
pub(crate) fn connect_silently(server: &ServerArgs) -> Result<Client, Failure> {
    if server.parts().any(|part| part.starts_with("memory://")) {
        let what = "memory:// is private to this process, so a lock there excludes nobody";
        let failure = Failure::new(exit::USAGE, what);
        return Err(failure.hint("use --local to lock on this host, or give a server's address"));
    }
    builder(server).clone().connect().map_err(|error| of_config(&error))
}

/// Fails if the path of an embedded store does not exist. Commands that only read call this, since
/// after a typo the client would create a new store, and find every lock free. `--local` has no
/// path to mistype, so it is not checked.
///
/// # Errors
///
/// A [`Failure`] that names the path.
#[cfg(feature = "sqlite")]
pub(crate) fn require_stores(server: &ServerArgs) -> Result<(), Failure> {
    if !server.has_store() {
        return Ok(());
    }
    for path in builder(server).store_paths() {
        // Report only a missing file here. The client reports any other problem with the path.
        if matches!(path.try_exists(), Ok(false)) {
            let path = tenure_core::Shown::new(path.as_os_str().as_encoded_bytes());
            let failure = Failure::new(exit::UNKNOWN, format!("there is no store at {path}"));
            return Err(
                failure.hint("check the path; the first lock or `tenure ping` creates a store")
            );
        }
    }
    Ok(())
}

#[cfg(not(feature = "sqlite"))]
#[expect(clippy::unnecessary_wraps, reason = "it can fail with the feature")]
pub(crate) const fn require_stores(_: &ServerArgs) -> Result<(), Failure> {
    Ok(())
}

/// The lock with this key, or a share of it.
pub(crate) fn lock(client: &Client, key: &OsStr, share: Option<Share>) -> Lock {
    let key = key.as_encoded_bytes();
    match share {
        None => client.lock(key),
        Some(Share::READER) => client.rw_lock(key).read(),
        Some(share) => client.semaphore(key, share.limit()).permits(share.permits()),
    }
}

/// Returns the addresses to pass to a child process. Each address names its own password file, so
/// that no other server gets the password. A password from a configuration file is passed in memory,
/// since logs and crash reports print the environment.
pub(crate) fn addresses_for_command(server: &ServerArgs) -> String {
    let builder = builder(server);
    if !server.is_configured {
        return builder.absolute_addresses();
    }
    let (addresses, _) =
        &**server.passed_on.get_or_init(|| builder.addresses_without_passwords().into());
    addresses.clone()
}

fn builder(server: &ServerArgs) -> &ClientBuilder {
    server.builder.get_or_init(|| {
        let builder = Client::builder().address(&server.addresses);
        match &server.password_file {
            Some(path) => builder.password_file(path),
            None => builder,
        }
    })
}
