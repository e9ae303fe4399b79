//! Randomness from the operating system.

use std::cell::RefCell;

thread_local! {
    /// Random numbers, and how many of them are left. Each is used only once.
    static DRAWN: RefCell<([u128; 16], usize)> = const { RefCell::new(([0; 16], 0)) };
}

/// 128 unguessable bits for a token. Sixteen are drawn at a time, since one system call for each
/// would take a noticeable part of an acquisition. A forked child has the same numbers, but
/// acquires nothing.
///
/// # Errors
///
/// If the operating system has no randomness. Once it is up, no supported system fails here.
pub(crate) fn token() -> Result<u128, getrandom::Error> {
    #[cfg(feature = "simulation")]
    if let Some(host) = crate::platform::host::current() {
        return Ok(host.random());
    }
    DRAWN.with_borrow_mut(|(drawn, left)| {
        if *left == 0 {
            let mut bytes = [[0; 16]; 16];
            getrandom::fill(bytes.as_flattened_mut())?;
            *drawn = bytes.map(u128::from_ne_bytes);
            *left = drawn.len();
        }
        *left -= 1;
        Ok(drawn.get_mut(*left).map(std::mem::take).unwrap_or_default())
    })
}

/// A random number to spread delays. Without randomness it is constant, which is safe.
pub(crate) fn jitter() -> u64 {
    u64::try_from(token().unwrap_or_default() >> 64).unwrap_or_default()
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use super::*;

    #[test]
    fn no_number_is_given_twice() {
        let tokens: BTreeSet<_> = (0..100).map(|_| token().unwrap()).collect();
        assert_eq!(tokens.len(), 100);
        assert!(!tokens.contains(&0));
    }
}
