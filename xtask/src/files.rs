//! Reads and writes text files.

use std::fs;
use std::path::Path;
use std::process::Command;

use crate::command::{CommandFailure, root, run_quietly};

/// A text file.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct SourceFile {
    /// The path from the root of the workspace.
    pub(crate) path: String,
    pub(crate) text: String,
}

impl SourceFile {
    pub(crate) fn is(&self, extensions: &[&str]) -> bool {
        self.path.rsplit_once('.').is_some_and(|(_, ext)| extensions.contains(&ext))
    }

    pub(crate) fn write(&self) -> Result<(), CommandFailure> {
        write(&root().join(&self.path), &self.text)
    }
}

/// Writes a file, and makes its directory if necessary.
pub(crate) fn write(file: &Path, text: &str) -> Result<(), CommandFailure> {
    let made = file.parent().map_or(Ok(()), fs::create_dir_all);
    made.and_then(|()| fs::write(file, text)).map_err(|error| CommandFailure::at(file, &error))
}

/// The files that are in the repository, or could be added to it.
pub(crate) fn sources() -> Result<Vec<SourceFile>, CommandFailure> {
    let mut git = Command::new("git");
    git.args(["ls-files", "-z", "--cached", "--others", "--exclude-standard"]).current_dir(root());
    let listed = run_quietly(&mut git)?;
    let paths = listed.split_terminator('\0');
    // Skips binary files, and files that were removed.
    let read = |path: &str| fs::read_to_string(root().join(path)).ok();
    Ok(paths
        .filter_map(|path| Some(SourceFile { path: path.to_owned(), text: read(path)? }))
        .collect())
}

/// The blocks of code in one language of a Markdown text, each with the line of its opening fence.
pub(crate) fn code_blocks(text: &str, language: &str) -> Vec<(usize, String)> {
    let opening = format!("```{language}");
    let mut blocks = Vec::new();
    let mut lines = (1..).zip(text.lines());
    while let Some((fence, _)) = lines.find(|(_, line)| line.trim() == opening) {
        let code = lines.by_ref().map(|(_, line)| line).take_while(|line| line.trim() != "```");
        blocks.push((fence, code.collect::<Vec<_>>().join("\n")));
    }
    blocks
}

/// The rest of the first line of a file that has this start.
pub(crate) fn value<'a>(sources: &'a [SourceFile], path: &str, start: &str) -> Option<&'a str> {
    let source = sources.iter().find(|source| source.path == path)?;
    source.text.lines().find_map(|line| line.strip_prefix(start))
}

/// A string under `[workspace.package]`.
pub(crate) fn of_workspace<'a>(sources: &'a [SourceFile], key: &str) -> Option<&'a str> {
    value(sources, "Cargo.toml", &format!("{key} = \""))?.strip_suffix('"')
}

/// The path of the Go module.
pub(crate) fn go_module(sources: &[SourceFile]) -> Option<&str> {
    value(sources, "go/go.mod", "module ")
}
