//! Reads the files that an address names.

use std::{
    fs::{self, File},
    io::{self, BufReader},
    path::{self, Path, PathBuf},
};

use tenure_core::Shown;

use super::{
    extent::Extent,
    pipes::{self, Pipes},
};
use crate::{
    phrase::{Phrase, phrase, verbatim},
    platform,
};

/// A file that an address names. Somebody may replace it while the client runs.
pub(super) struct NamedFile {
    /// How messages name the file: its purpose, such as "the password file", and its path as it was
    /// given.
    name: Phrase,
    content: Content,
    /// Whether every user of the host can read it.
    is_public: bool,
}

enum Content {
    /// A regular file, which is read anew each time. The path is absolute, since the program may
    /// change its working directory.
    InFile { path: PathBuf, extent: Extent },
    /// Bytes that never change: those read from a pipe, or given by the program instead of a file.
    Kept(Vec<u8>),
}

impl NamedFile {
    /// Finds the file. If it can be read only once, reads it, which may block.
    pub(super) fn find(
        what: &str,
        path: &str,
        extent: Extent,
        pipes: &Pipes,
    ) -> Result<Self, String> {
        let shown = Shown::quoted(path);
        let name = phrase!("file", "the file {path}", path = verbatim(shown));
        let name = name.in_english(format!("{what} {shown}"));
        let unread = |error| format!("{name} cannot be read: {error}");
        let path = path::absolute(path).map_err(unread)?;
        // Check the cache first: the writer of a named pipe may have removed the pipe since it was
        // read.
        if let Some(bytes) = pipes.read_before(&path, extent) {
            return Ok(Self { name, content: Content::Kept(bytes), is_public: false });
        }
        let metadata = fs::metadata(&path).map_err(unread)?;
        let is_public = metadata.is_file() && platform::is_public(&metadata);
        let content = if metadata.is_file() && !pipes::names_descriptor(&path) {
            Content::InFile { path, extent }
        } else {
            let read = || extent.read(platform::open_pipe(&path)?);
            Content::Kept(pipes.read_once(&path, &metadata, extent, read).map_err(unread)?)
        };
        Ok(Self { name, content, is_public })
    }

    /// Wraps bytes that the program has given instead of a file.
    #[cfg(feature = "tls")]
    pub(super) fn in_memory(what: &str, bytes: &[u8]) -> Self {
        let name = phrase!("tls_option", "a TLS option");
        let name = name.in_english(format!("{what} in the TLS options"));
        Self { name, content: Content::Kept(bytes.to_vec()), is_public: false }
    }

    /// The present content. Blocks if the file system hangs.
    pub(super) fn read(&self) -> Result<Vec<u8>, String> {
        let bytes = match &self.content {
            Content::InFile { path, extent } => {
                open_regular(path).and_then(|file| extent.read(BufReader::new(file)))
            }
            Content::Kept(bytes) => Ok(bytes.clone()),
        };
        bytes.map_err(|error| format!("{} cannot be read: {error}", self.name))
    }

    /// Whether another call of `read` may return different bytes.
    pub(super) fn may_change(&self) -> bool {
        matches!(self.content, Content::InFile { .. })
    }

    /// What the file is for, and its path.
    pub(super) const fn name(&self) -> &Phrase {
        &self.name
    }

    /// A warning if every user of the host can read the secret in the file.
    pub(super) fn warning(&self) -> Option<Phrase> {
        let name = &self.name;
        self.is_public.then(|| {
            phrase!(
                "public_file",
                "every user of this host can read {name}; run `chmod o-r` on it",
                name
            )
        })
    }
}

/// Opens a regular file. If a pipe has replaced the file, this fails instead of blocking.
fn open_regular(path: &Path) -> io::Result<File> {
    let file = platform::open_without_blocking(path)?;
    if !file.metadata()?.is_file() {
        return Err(io::Error::other("it is no longer a regular file"));
    }
    Ok(file)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_change_of_the_working_directory_leads_to_no_other_file() {
        // Tests run in the directory of the package.
        let file = NamedFile::find("the file", "Cargo.toml", Extent::FirstLine, &Pipes::default());
        let content = file.unwrap().content;
        assert!(matches!(content, Content::InFile { path, .. } if path.is_absolute()));
    }
}
