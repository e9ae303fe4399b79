//! Finds the Rust programs in a release's manual, its `examples/rust` and its API docs.

use std::fs;
use std::path::{Path, PathBuf};

/// A module that compiles only if all programs of the release at `source` do.
pub(super) fn programs(source: &Path) -> String {
    let mut module = String::new();
    let mut pages = vec![source.join("README.md"), source.join("crates/tenure/README.md")];
    pages.extend(files_below(&source.join("docs"), "md"));
    for page in pages {
        let text = fs::read_to_string(&page).expect("read a page");
        add(&mut module, &page, blocks(text.lines(), |tag| tag.starts_with("rust")));
    }
    // The manual links to these programs.
    let mut linked = files_below(&source.join("examples/rust"), "rs");
    linked.push(source.join("crates/tenure/tests/it/documents/recipes/printed.rs"));
    for file in linked {
        let program = fs::read_to_string(&file).expect("read an example");
        add(&mut module, &file, vec![program]);
    }
    for file in files_below(&source.join("crates/tenure/src"), "rs") {
        add(&mut module, &file, documented_in(&file));
    }
    for file in files_below(&source.join("crates/core/src"), "rs") {
        // The examples of the types that the library exports call the core `tenure`.
        let mut examples = documented_in(&file);
        examples.retain(|example| example.contains(CORE_AS_LIBRARY));
        add(&mut module, &file, examples);
    }
    module
}

const CORE_AS_LIBRARY: &str = "use tenure_core as tenure;\n";

fn add(module: &mut String, origin: &Path, programs: Vec<String>) {
    for program in programs {
        let program = program.replace(CORE_AS_LIBRARY, "");
        // A closure takes its type from the last line, as the function that rustdoc makes does.
        *module += &format!("// {}\nconst _: () = {{ || {{\n{program}}}; }};\n", origin.display());
    }
}

/// The examples in the doc comments of a source file.
fn documented_in(file: &Path) -> Vec<String> {
    let text = fs::read_to_string(file).expect("read a source file");
    let comments = text.lines().filter_map(|line| {
        let line = line.trim_start();
        let comment = line.strip_prefix("///").or_else(|| line.strip_prefix("//!"))?;
        Some(comment.strip_prefix(' ').unwrap_or(comment))
    });
    blocks(comments, |tag| ["", "no_run"].contains(&tag))
}

/// The blocks of code whose tag `is_rust` accepts, with the lines that rustdoc hides.
fn blocks<'a>(mut lines: impl Iterator<Item = &'a str>, is_rust: fn(&str) -> bool) -> Vec<String> {
    let mut found = Vec::new();
    while let Some(tag) = lines.find_map(|line| line.strip_prefix("```")) {
        let block = lines.by_ref().take_while(|line| *line != "```").map(code_of).collect();
        if is_rust(tag) {
            found.push(block);
        }
    }
    found
}

fn code_of(line: &str) -> String {
    let code = line.trim_start().strip_prefix("# ").unwrap_or(line);
    format!("{code}\n")
}

/// The files with this extension in a directory and its subdirectories, sorted.
fn files_below(dir: &Path, extension: &str) -> Vec<PathBuf> {
    let mut files = Vec::new();
    for path in fs::read_dir(dir).expect("list a directory").flatten().map(|entry| entry.path()) {
        if path.is_dir() {
            files.extend(files_below(&path, extension));
        } else if path.extension().is_some_and(|found| found == extension) {
            files.push(path);
        }
    }
    files.sort();
    files
}

#[cfg(test)]
mod tests {
    use super::blocks;

    #[test]
    fn only_the_blocks_of_rust_are_programs() {
        let page =
            "# A\n```rust,no_run\n# fn a() {}\na();\n```\n```sh\nb\n```\n```rust\nc();\n```\n";
        let programs = blocks(page.lines(), |tag| tag.starts_with("rust"));
        assert_eq!(programs, ["fn a() {}\na();\n", "c();\n"]);
    }
}
