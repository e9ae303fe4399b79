//! Adds the address to manifests, documents and messages that have never had one.

use crate::files::SourceFile;

/// The text of a file with the address. Go's paths keep their placeholder.
pub(super) fn add(source: &SourceFile, url: &str) -> String {
    let text = &source.text;
    match source.path.as_str() {
        "Cargo.toml" => add_below(text, "license = ", &format!("repository = \"{url}\"")),
        "package.json" => add_below(text, "  \"license\": ", &for_npm(url, None)),
        "bindings/node/package.json" => {
            add_below(text, "  \"license\": ", &for_npm(url, Some("bindings/node")))
        }
        path if path.ends_with("/Cargo.toml") => {
            add_below(text, "license.workspace = true", "repository.workspace = true")
        }
        path if path.ends_with("/pyproject.toml") => {
            add_below(text, "readme = ", &format!("urls = {{ Repository = \"{url}\" }}"))
        }
        _ if source.is(&["md"]) => fill_in(&without_notes(text), url),
        _ => with_urls(text, url),
    }
}

/// Adds lines below each line that has this start.
fn add_below(text: &str, start: &str, lines: &str) -> String {
    let mut extended = String::new();
    for line in text.split_inclusive('\n') {
        extended += line;
        if line.starts_with(start) {
            extended.extend([lines, "\n"]);
        }
    }
    extended
}

fn for_npm(url: &str, directory: Option<&str>) -> String {
    let mut members = vec!["\"type\": \"git\"".to_owned(), format!("\"url\": \"git+{url}.git\"")];
    members.extend(directory.map(|directory| format!("\"directory\": \"{directory}\"")));
    format!("  \"repository\": {{\n    {}\n  }},", members.join(",\n    "))
}

/// Deletes the paragraphs that explain the placeholders.
fn without_notes(document: &str) -> String {
    const STARTS: [&str; 2] = ["No package is published yet.", "各个包都尚未发布。"];
    let is_note = |paragraph: &str| STARTS.iter().any(|start| paragraph.starts_with(start));
    document.split_inclusive("\n\n").filter(|paragraph| !is_note(paragraph)).collect()
}

fn fill_in(document: &str, url: &str) -> String {
    let mut filled = with_urls(document, url);
    for directory in ["/gocron", ""] {
        let module = format!("{GO_PLACEHOLDER}{directory}");
        let from_clone = format!("go mod edit -replace {module}=CLONE/go{directory}");
        filled = filled.replace(&from_clone, &format!("go get {module}"));
    }
    for (words, page) in LINKS {
        filled = filled.replace(words, &format!("[{words}]({url}{page})"));
    }
    filled
}

/// Fills in the commands, which a program's messages may name too.
fn with_urls(text: &str, url: &str) -> String {
    let mut filled = text.to_owned();
    for usage in ["--git URL", "git+URL", "git clone URL", "URL/releases"] {
        filled = filled.replace(usage, &usage.replace("URL", url));
    }
    filled
}

/// The path of the Go module while the repository has no address.
pub(super) const GO_PLACEHOLDER: &str = "example.com/tenure";

/// Words that become links, and their pages below the address.
const LINKS: [(&str, &str); 2] =
    [("the source repository", ""), ("the private report form", "/security/advisories/new")];
