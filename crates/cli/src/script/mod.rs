//! `acquire`, `extend`, `release` and `status`, for locks in shell scripts; and `init`, for
//! servers.

mod acquire;
mod force;
mod free;
mod held;
mod init;
mod node;
mod ping;
mod status;

use tenure::{Lock, NodeError, blocking};

pub(crate) use self::{
    acquire::acquire,
    force::steal,
    free::wait,
    held::{extend, release},
    init::init,
    ping::ping,
    status::status,
};
use crate::{
    args::LockArgs,
    client::connect,
    failure::{Failure, chain},
    messages::one_line,
};

/// Creates the client and the lock. Sends nothing.
fn lock(args: &LockArgs) -> Result<(tenure::Client, Lock), Failure> {
    let client = connect(&args.server)?;
    let lock = client.lock(args.key.as_encoded_bytes());
    Ok((client, lock))
}

/// Creates a blocking lock, for calls that no signal interrupts.
fn blocking_lock(args: &LockArgs) -> Result<blocking::Lock, Failure> {
    let client = blocking::Client::from(connect(&args.server)?);
    Ok(client.lock(args.key.as_encoded_bytes()).with_options(args.policy.lock_options()))
}

/// A server's error in one line, which begins with its name.
fn trouble_of(error: &NodeError) -> String {
    let why = chain(error);
    let words = ["the server ", "the store "].iter().find_map(|noun| why.strip_prefix(noun));
    one_line(words.unwrap_or(&why))
}
