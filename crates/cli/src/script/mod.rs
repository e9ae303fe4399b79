//! The subcommands that run no child command, and answer by their output and exit code. Most of
//! them hold, take over or inspect one lock, while `ping`, `doctor` and `init` concern the servers.

mod acquire;
mod doctor;
mod force;
mod free;
mod held;
mod init;
mod leader;
mod node;
mod ping;
mod retire;
mod status;

use tenure::{Client, Lock, Share, blocking, error::NodeError};

#[cfg(feature = "dashboard")]
pub(crate) use self::doctor::json as doctor_json;
pub(crate) use self::{
    acquire::acquire,
    doctor::doctor,
    force::steal,
    free::wait,
    held::{extend, release},
    init::init,
    leader::leader,
    ping::ping,
    retire::retire,
    status::status,
};
use crate::{
    args::LockArgs,
    client::{self, connect},
    failure::{Failure, chain},
    messages::one_line,
};

/// Creates a client with the prefix. Sends nothing.
fn prefixed_client(args: &LockArgs) -> Result<Client, Failure> {
    Ok(connect(&args.server)?.with_unchecked_prefix(args.prefix.as_str()))
}

/// Creates the client, and the lock or a share of it.
fn lock(args: &LockArgs, share: Option<Share>) -> Result<(Client, Lock), Failure> {
    let client = prefixed_client(args)?;
    let lock = client::lock(&client, &args.key, share);
    Ok((client, lock))
}

/// Creates a blocking client, for calls that no signal interrupts.
fn blocking_client(args: &LockArgs) -> Result<blocking::Client, Failure> {
    prefixed_client(args).map(blocking::Client::from)
}

fn blocking_lock(args: &LockArgs) -> Result<blocking::Lock, Failure> {
    let lock = blocking_client(args)?.lock(args.key.as_encoded_bytes());
    Ok(lock.with_options(args.policy.lock_options()))
}

/// A server's error in one line, which begins with its name.
fn trouble_of(error: &NodeError) -> String {
    let why = chain(error);
    let error_text = ["the server ", "the store "].iter().find_map(|noun| why.strip_prefix(noun));
    one_line(error_text.unwrap_or(&why))
}
