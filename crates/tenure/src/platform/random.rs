//! Randomness from the operating system.

use std::cell::RefCell;

use super::process::Process;

thread_local! {
    static DRAWN: RefCell<Drawn> = const { RefCell::new(Drawn { numbers: [0; 16], left: 0, by: None }) };
}

/// Random numbers, each of which is used only once.
struct Drawn {
    numbers: [u128; 16],
    left: usize,
    /// The process that drew the numbers. A forked child inherits them, and must draw its own.
    by: Option<Process>,
}

/// 128 unguessable bits for a token. Sixteen are drawn at a time, since one system call for each
/// would take a noticeable part of an acquisition.
///
/// # Errors
///
/// If the operating system has no randomness. Once it is up, no supported system fails here.
pub(crate) fn token() -> Result<u128, getrandom::Error> {
    #[cfg(feature = "simulation")]
    if let Some(host) = crate::platform::host::current() {
        return Ok(host.random());
    }
    DRAWN.with_borrow_mut(|Drawn { numbers: drawn, left, by }| {
        let process = Some(Process::current());
        if *left == 0 || *by != process {
            let mut bytes = [[0; 16]; 16];
            getrandom::fill(bytes.as_flattened_mut())?;
            *drawn = bytes.map(u128::from_ne_bytes);
            *left = drawn.len();
            *by = process;
        }
        *left -= 1;
        Ok(drawn.get_mut(*left).map(std::mem::take).unwrap_or_default())
    })
}

/// A random number to spread delays. Without randomness it is constant, which is safe.
pub(crate) fn jitter() -> u64 {
    id().unwrap_or_default()
}

/// 64 random bits.
pub(crate) fn id() -> Result<u64, getrandom::Error> {
    Ok(u64::try_from(token()? >> 64).unwrap_or_default())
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
