//! Makes a Go module of the snippets in the documents, so that they must compile as printed.
//!
//! A snippet that begins with `package` is a whole program. The others are declarations, and those
//! of one language share a file. That is a file of tests, so that the tests among them run.

use std::fs;
use std::path::{Path, PathBuf};

use crate::command::{CommandFailure, root};
use crate::files::{code_blocks, write};
use crate::installed::emptied;

/// Writes the module for the manual of the tree `source` to a `path` in the workspace, and returns
/// its directory. It uses today's client.
pub(crate) fn write_module(source: &Path, path: &str) -> Result<PathBuf, CommandFailure> {
    // A snippet that is gone must not be found.
    let module = emptied(path);
    write(&module.join("go.mod"), "module snippets\n\ngo 1.27\n")?;
    let used = ["go", "go/gocron", "testing/go"].map(|path| format!("{:?}\n", root().join(path)));
    write(&module.join("go.work"), &format!("go 1.27\n\nuse (\n.\n{})\n", used.concat()))?;
    for (language, directory) in MANUALS {
        let mut declarations = HEAD.to_owned();
        let mut programs = 0;
        for page in PAGES {
            for snippet in read_snippets(&source.join(directory).join(page))? {
                if snippet.contains("\npackage ") {
                    programs += 1;
                    write(&module.join(format!("{language}{programs}/main.go")), &snippet)?;
                } else if !snippet.contains(FOR_FRAMEWORKS) {
                    declarations.push_str(&snippet);
                }
            }
        }
        write(&module.join(language).join("snippets_test.go"), &declarations)?;
    }
    Ok(module)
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

const PAGES: [&str; 6] =
    ["go.md", "go-reference.md", "flash-sales.md", "keys.md", "leader.md", "shares.md"];

/// Marks the snippet that needs other frameworks. The suite `stacks` has them, and runs it.
const FOR_FRAMEWORKS: &str = "func openForGoZero(";

/// What the declarations import. Go refuses an import that none of them uses.
const HEAD: &str = r#"package snippets

import (
	"context"
	"database/sql"
	"errors"
	"log"
	"net"
	"net/http"
	"os"
	"os/signal"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"example.com/tenure"
	tenurecron "example.com/tenure/gocron"
	"github.com/alicebob/miniredis/v2"
	"github.com/go-co-op/gocron/v2"
	"github.com/redis/go-redis/v9"
	"gorm.io/gorm"
)

"#;

#[cfg(test)]
mod tests {
    use std::path::Path;

    use super::snippets;

    #[test]
    fn each_go_snippet_is_found_with_its_line() {
        let text = "# A\n```go\na\n\nb\n```\n```sh\ngo\n```\n```go\nc\n```\n";
        let found = snippets(Path::new("a.md"), text);
        assert_eq!(found, ["//line a.md:3\na\n\nb\n", "//line a.md:11\nc\n"]);
    }
}
