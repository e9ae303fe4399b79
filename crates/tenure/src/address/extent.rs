//! Limits how much of a file is read.

use std::io::{self, BufRead as _, BufReader, Read};

/// The part of a file to read.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Extent {
    FirstLine,
    #[cfg(feature = "tls")]
    Whole,
}

impl Extent {
    /// Reads this part, and fails if it is too long.
    pub(super) fn read(self, file: impl Read) -> io::Result<Vec<u8>> {
        let (what, max_kib) = match self {
            // 64 KiB is more than any password: before the login, servers limit the argument of a
            // command to this length or less.
            Self::FirstLine => ("its first line", 64),
            // 4 MiB is ten times the size of a system's whole set of certificate authorities.
            #[cfg(feature = "tls")]
            Self::Whole => ("it", 4 * 1024),
        };
        let mut file = file.take(max_kib * 1024 + 1);
        let mut bytes = Vec::new();
        match self {
            // Read one byte at a time, so that nothing after the first line is consumed from a
            // pipe.
            Self::FirstLine => BufReader::with_capacity(1, &mut file).read_until(b'\n', &mut bytes),
            #[cfg(feature = "tls")]
            Self::Whole => file.read_to_end(&mut bytes),
        }?;
        if file.limit() == 0 {
            return Err(io::Error::other(format!("{what} is longer than {max_kib} KiB")));
        }
        Ok(bytes)
    }
}
