//! The keys at which locks are tried.

use tenure_core::LockKey;

/// The key that [`Client::doctor`](crate::Client::doctor) tries. With its derived keys, it matches
/// the pattern `tenure:*`, which users of locks may access.
pub const KEY: &[u8] = b"tenure:{doctor}";

/// Returns the keys for trial locks: `key`, and then numbered variants that the same permissions
/// are likely to cover. The variants spread over many cluster slots, unless the user has given the
/// key a hash tag.
pub(crate) fn trial_keys(key: &LockKey) -> impl Iterator<Item = LockKey> {
    let bytes = key.as_bytes();
    let variant = move |number| match bytes.strip_suffix(b"}") {
        Some(own) if own.starts_with(b"tenure:{") => {
            [own, format!("-{number}}}").as_bytes()].concat()
        }
        _ => [bytes, format!(":doctor-{number}").as_bytes()].concat(),
    };
    let variants = (0..MAX_VARIANTS).map(variant).filter_map(|key| LockKey::new(key).ok());
    std::iter::once(key.clone()).chain(variants)
}

/// The greatest number of variants of the trial key. It is enough to reach every primary of a
/// cluster with several hundred.
const MAX_VARIANTS: u32 = 4_096;
