//! Changes the arguments that the process list shows for this process.

use std::{
    fs::{self, File},
    io,
    os::unix::fs::FileExt as _,
};

/// Lets `rewrite` change the arguments, each of which ends with NUL. Afterwards the standard library
/// returns the changed ones too.
///
/// # Errors
///
/// An error of the operating system if `/proc` is missing, or denies access.
pub(crate) fn rewrite_arguments(rewrite: fn(&mut [u8])) -> io::Result<()> {
    let stat = fs::read("/proc/self/stat")?;
    let (start, end) = addresses_in(&stat).ok_or(io::ErrorKind::InvalidData)?;
    let length = usize::try_from(end.saturating_sub(start)).map_err(io::Error::other)?;
    // Unlike a pointer, this file gives an error if an emulator has reported wrong addresses.
    let memory = File::options().read(true).write(true).open("/proc/self/mem")?;
    let mut arguments = vec![0; length];
    memory.read_exact_at(&mut arguments, start)?;
    rewrite(&mut arguments);
    memory.write_all_at(&arguments, start)
}

/// Returns where the arguments begin and end: the fields 48 and 49 of `/proc/self/stat`.
fn addresses_in(stat: &[u8]) -> Option<(u64, u64)> {
    // The second field is a name in parentheses, which may contain anything.
    let from_third = str::from_utf8(stat.rsplit(|byte| *byte == b')').next()?).ok()?;
    let mut fields = from_third.split_ascii_whitespace().skip(48 - 3);
    Some((fields.next()?.parse().ok()?, fields.next()?.parse().ok()?))
}
