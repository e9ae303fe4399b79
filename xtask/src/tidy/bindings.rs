//! Reads the relative imports of the bindings' TypeScript and Python files.

use super::SourceFile;

/// The files that `source` imports, each with the line of its import.
pub(super) fn imports<'a>(
    source: &SourceFile,
    sources: &'a [SourceFile],
) -> Vec<(usize, &'a SourceFile)> {
    let paths_in = if source.path.starts_with("bindings/node/src/") {
        typescript_paths
    } else if source.path.starts_with("bindings/python/tenure/") {
        python_paths
    } else {
        return Vec::new();
    };
    let mut found = Vec::new();
    for (line, text) in source.lines() {
        for relative in paths_in(text).unwrap_or_default() {
            let path = beside(&source.path, &relative);
            let imported = sources.iter().find(|other| other.path == path);
            found.extend(imported.map(|imported| (line, imported)));
        }
    }
    found
}

/// An import names the compiled file.
fn typescript_paths(line: &str) -> Option<Vec<String>> {
    let (_, path) = line.strip_suffix(".js\";")?.rsplit_once(" \"")?;
    Some(vec![format!("{path}.ts")])
}

/// `from .module import names`, or `from . import modules`.
fn python_paths(line: &str) -> Option<Vec<String>> {
    let (origin, names) = line.trim_start().strip_prefix("from .")?.split_once(" import ")?;
    let module = origin.trim_start_matches('.');
    let directory = "../".repeat(origin.len() - module.len());
    if !module.is_empty() {
        return Some(vec![format!("{directory}{}.py", module.replace('.', "/"))]);
    }
    let modules = names.split(',').filter_map(|name| name.split_whitespace().next());
    Some(modules.map(|module| format!("{directory}{module}.py")).collect())
}

/// Resolves a path that is relative to the directory of `file`.
fn beside(file: &str, relative: &str) -> String {
    let mut parts: Vec<_> = file.split('/').collect();
    parts.pop();
    for part in relative.split('/') {
        match part {
            "." => {}
            ".." => _ = parts.pop(),
            name => parts.push(name),
        }
    }
    parts.join("/")
}
