//! Reads a `.conda` file, and writes the tar archive with its files to standard output.
//!
//! Many hosts have neither `unzip` nor `zstd`, but all that run xtask have cargo. This is a package
//! of its own, so that xtask compiles it only when it has something to fetch.

use std::error::Error;
use std::io::{self, Read as _};

use ruzstd::decoding::StreamingDecoder;

fn main() -> Result<(), Box<dyn Error>> {
    let mut package = Vec::new();
    io::stdin().read_to_end(&mut package)?;
    let compressed = find_files(&package).ok_or("the package has no member pkg-*.tar.zst")?;
    let mut tar = StreamingDecoder::new(compressed)?;
    match io::copy(&mut tar, &mut io::stdout().lock()) {
        // tar need not read the padding at the end.
        Err(error) if error.kind() != io::ErrorKind::BrokenPipe => Err(error.into()),
        _ => Ok(()),
    }
}

/// The bytes from the start of the member `pkg-*.tar.zst`. A `.conda` file is a ZIP archive that
/// stores its members as they are, and the decoder stops at the end of this one.
fn find_files(package: &[u8]) -> Option<&[u8]> {
    (0..package.len()).find_map(|start| {
        // A local file header, as in section 4.3.7 of the ZIP specification.
        let (header, rest) = package.get(start..)?.split_first_chunk::<30>()?;
        if !header.starts_with(b"PK\x03\x04") || !rest.starts_with(b"pkg-") {
            return None;
        }
        let name_length = u16::from_le_bytes([header[26], header[27]]);
        let extra_length = u16::from_le_bytes([header[28], header[29]]);
        rest.get(usize::from(name_length) + usize::from(extra_length)..)
    })
}
