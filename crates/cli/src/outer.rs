//! Reads from the environment which locks are held by the `tenure run`s or scripts that enclose
//! this process.

use std::{env, ffi::OsString, time::Duration};

use tenure::{FencingToken, Holder, Inspection, Lease, LockKey, Token};

use crate::{args::Prefix, duration};

/// The environment variable that lists the fencing tokens of all enclosing runs, separated by
/// commas.
pub(crate) const OUTER_FENCES: &str = "TENURE_OUTER_FENCES";

/// The variable with the TTL of the nearest outer run, in milliseconds.
pub(crate) const TTL_MS: &str = "TENURE_TTL_MS";

/// Returns the value of `TENURE_OUTER_FENCES` for a command under these leases: the inherited
/// fencing tokens, and those of the leases.
pub(crate) fn with_outer_fences(leases: &[Lease]) -> String {
    let outer = env::var(OUTER_FENCES).ok().filter(|fencing_tokens| !fencing_tokens.is_empty());
    let own = leases.iter().map(|lease| lease.fencing_token().to_string());
    outer.into_iter().chain(own).collect::<Vec<_>>().join(",")
}

/// The name of a variable for the key at this index: `TENURE_FENCE` for KEY, `TENURE_FENCE_2` for
/// the first `--also`.
pub(crate) fn variable(name: &str, index: usize) -> String {
    match index {
        0 => format!("TENURE_{name}"),
        _ => format!("TENURE_{name}_{}", index + 1),
    }
}

/// The number of keys that the nearest outer run holds.
pub(crate) fn key_count() -> usize {
    (0..).take_while(|index| env::var_os(variable("KEY", *index)).is_some()).count()
}

/// The index of this key among those of the nearest outer run.
fn index_of(key: &LockKey) -> Option<usize> {
    let prefix = env::var_os(Prefix::VARIABLE).unwrap_or_default();
    let wanted = key.as_bytes().strip_prefix(prefix.as_encoded_bytes())?;
    let is_wanted = |name: OsString| name.as_encoded_bytes() == wanted;
    (0..key_count()).find(|index| env::var_os(variable("KEY", *index)).is_some_and(is_wanted))
}

/// Returns the lock token from the environment that may hold this key. Only the server can confirm
/// that it does. A script that has acquired a lock sets only `TENURE_TOKEN`, which is therefore the
/// fallback.
pub(crate) fn token(key: &LockKey) -> Option<Token> {
    let index = index_of(key).unwrap_or(0);
    env::var(variable("TOKEN", index)).ok()?.trim().parse().ok()
}

/// Returns the fencing token with which the nearest outer run holds this key.
pub(crate) fn fencing_token(key: &LockKey) -> Option<FencingToken> {
    let fencing_token = env::var(variable("FENCE", index_of(key)?)).ok()?;
    FencingToken::new(fencing_token.parse().ok()?)
}

/// The TTL with which the nearest outer run renews this key. `None` if no outer run names the key,
/// as when a script holds it through `tenure acquire`.
pub(crate) fn ttl(key: &LockKey) -> Option<Duration> {
    index_of(key)?;
    duration::parse_ttl(&format!("{}ms", env::var(TTL_MS).ok()?)).ok()
}

/// Whether an enclosing `tenure run` holds this lock, or one of its shares.
pub(crate) fn holds(key: &LockKey, now: &Inspection) -> bool {
    has_last_fencing_token(now) || has_listed_share(key, now)
}

/// Whether the lock is held under one of the fencing tokens of the outer runs. Servers draw fencing
/// tokens from a clock in microseconds, so no other lock has the same one.
fn has_last_fencing_token(now: &Inspection) -> bool {
    if now.held.as_ref().is_none_or(|held| held.holder.is_foreign()) {
        return false;
    }
    let Some(fencing_token) = now.last_number else { return false };
    let outer = env::var(OUTER_FENCES).unwrap_or_default();
    outer.split(',').any(|one| one.parse() == Ok(fencing_token.get()))
}

/// Whether the nearest outer run holds one of the lock's shares. The server reports only the latest
/// share's fencing token, so this compares the holders' labels and permits instead.
fn has_listed_share(key: &LockKey, now: &Inspection) -> bool {
    let Some(shares) = &now.shares else { return false };
    let Some(token) = index_of(key).and_then(|_| token(key)) else { return false };
    let holder = Holder::from_value(token.as_bytes());
    shares.holders.iter().any(|one| one.holder == holder && Some(one.share) == token.share())
}
