//! The keys at which locks are tried.

use tenure_core::{
    LockKey,
    topology::{Slot, SlotMap},
};

/// The key that [`Client::doctor`](crate::Client::doctor) tries. With its derived keys, it matches
/// the pattern `tenure:*`, which users of locks may access.
pub const KEY: &[u8] = b"tenure:{doctor}";

/// A key at this primary that the permissions for `key` are likely to cover: `key` itself, or one
/// with a suffix. `None` if a hash tag ties all of them to another primary.
pub(crate) fn trial_key(key: &LockKey, primary: &str, slots: &SlotMap) -> Option<LockKey> {
    // A name may end with its database.
    let primary = primary.split('/').next()?;
    let primary = slots.nodes().iter().find(|node| node.to_string() == primary)?;
    let key = key.as_bytes();
    let variants = (0..MAX_VARIANTS).map(|number| match key {
        KEY => format!("tenure:{{doctor-{number}}}").into_bytes(),
        _ => [key, format!(":doctor-{number}").as_bytes()].concat(),
    });
    let mut keys = std::iter::once(key.to_vec()).chain(variants);
    let found = keys.find(|key| slots.owner(Slot::of(key)) == Some(primary))?;
    LockKey::new(found).ok()
}

/// Enough to meet each of several hundred primaries.
const MAX_VARIANTS: u32 = 4_096;
