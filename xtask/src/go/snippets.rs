//! Makes a Go module of the snippets in the documents, so that they must compile as printed.
//!
//! A snippet that begins with `package` is a whole program. The others are declarations, and those
//! of one language share a file. That is a file of tests, so that the tests among them run.

use std::fs;
use std::path::{Path, PathBuf};

use crate::command::{CommandFailure, root};
use crate::files::{code_blocks, write};
use crate::installed::emptied;

/// Writes the module for some `pages` of the manual in the tree `source` to a `path` in the
/// workspace, and returns its directory. It uses today's client.
pub(crate) fn write_module(
    source: &Path,
    pages: &[&str],
    path: &str,
) -> Result<PathBuf, CommandFailure> {
    // A snippet that is gone must not be found.
    let module = emptied(path);
    write(&module.join("go.mod"), "module snippets\n\ngo 1.27\n")?;
    let used = ["go", "go/gocron", "testing/go"].map(|path| format!("{:?}\n", root().join(path)));
    write(&module.join("go.work"), &format!("go 1.27\n\nuse (\n.\n{})\n", used.concat()))?;
    for (language, directory) in MANUALS {
        let mut declarations = String::new();
        let mut programs = 0;
        for page in pages {
            for snippet in read_snippets(&source.join(directory).join(page))? {
                if snippet.contains("\npackage ") {
                    programs += 1;
                    write(&module.join(format!("{language}{programs}/main.go")), &snippet)?;
                } else {
                    declarations.push_str(&snippet);
                }
            }
        }
        write(&module.join(language).join("snippets_test.go"), &with_imports(&declarations))?;
    }
    Ok(module)
}

/// Makes a file of declarations. Go refuses an import that none of them uses.
fn with_imports(declarations: &str) -> String {
    let mut file = "package snippets\n\n".to_owned();
    let words: Vec<_> = declarations.split(|c: char| !c.is_alphanumeric() && c != '.').collect();
    for (name, path) in IMPORTS {
        let is_member = |word: &&str| {
            let member = word.strip_prefix(name).and_then(|rest| rest.strip_prefix('.'));
            member.is_some_and(|member| member.starts_with(char::is_uppercase))
        };
        if words.iter().any(is_member) {
            file.push_str(&format!("import {name} {path:?}\n"));
        }
    }
    file + "\n" + declarations
}

fn read_snippets(page: &Path) -> Result<Vec<String>, CommandFailure> {
    let text = fs::read_to_string(page).map_err(|error| CommandFailure::at(page, &error))?;
    let found = snippets(page, &text);
    if found.is_empty() {
        return Err(CommandFailure::new(format!("{} has no Go", page.display())));
    }
    Ok(found)
}

/// Each begins with a directive, by which Go's messages name the line in the page.
fn snippets(page: &Path, text: &str) -> Vec<String> {
    let mut found = Vec::new();
    for (fence, code) in code_blocks(text, "go") {
        found.push(format!("//line {}:{}\n{code}\n", page.display(), fence + 1));
    }
    found
}

/// Each language of the manual, with the directory of its pages.
const MANUALS: [(&str, &str); 2] = [("english", "docs"), ("chinese", "docs/zh-CN")];

/// Today's pages whose Go is compiled here. That of the page on jobs runs in `testing/go`.
pub(crate) const PAGES: [&str; 3] = ["go.md", "leader.md", "shares.md"];

/// The packages that declarations may use, by their names.
const IMPORTS: [(&str, &str); 8] = [
    ("context", "context"),
    ("errors", "errors"),
    ("gorm", "gorm.io/gorm"),
    ("miniredis", "github.com/alicebob/miniredis/v2"),
    ("redis", "github.com/redis/go-redis/v9"),
    ("tenure", "example.com/tenure"),
    ("testing", "testing"),
    ("time", "time"),
];

#[cfg(test)]
mod tests {
    use std::path::Path;

    use super::{snippets, with_imports};

    #[test]
    fn each_go_snippet_is_found_with_its_line() {
        let text = "# A\n```go\na\n\nb\n```\n```sh\ngo\n```\n```go\nc\n```\n";
        let found = snippets(Path::new("a.md"), text);
        assert_eq!(found, ["//line a.md:3\na\n\nb\n", "//line a.md:11\nc\n"]);
    }

    #[test]
    fn only_the_packages_in_use_are_imported() {
        let file = with_imports("// It takes time. See go.redis.\nvar a *miniredis.Miniredis\n");
        let imports: Vec<_> = file.lines().filter(|line| line.starts_with("import")).collect();
        assert_eq!(imports, ["import miniredis \"github.com/alicebob/miniredis/v2\""]);
    }
}
