//! Checks the READMEs and licences that go into packages, where the repository's other files are
//! missing.

use super::{Finding, SourceFile};

/// Published packages without a README of their own, and links or pictures in one that are
/// relative.
pub(super) fn dead_ends(sources: &[SourceFile]) -> Vec<Finding> {
    let mut findings = Vec::new();
    for (manifest, directory) in published(sources) {
        // npm and Go pack the README without being told.
        let is_packed = !manifest.is(&["toml"]) || has_line(manifest, "readme = \"README.md\"");
        let path = format!("{directory}/README.md");
        match sources.iter().find(|source| source.path == path) {
            Some(readme) if is_packed => findings.extend(relative_links(readme)),
            _ => findings.push(manifest.finding(1, "a published package needs its own README")),
        }
    }
    findings
}

/// Published packages that lack a licence of the repository, or have another text for it.
pub(super) fn without_licences(sources: &[SourceFile]) -> Vec<Finding> {
    let text_of = |path: &str| sources.iter().find(|file| file.path == path).map(|file| &file.text);
    let mut findings = Vec::new();
    // The build of the Node.js package copies them.
    for (manifest, directory) in published(sources).filter(|(file, _)| !file.is(&["json"])) {
        for licence in ["LICENSE-APACHE", "LICENSE-MIT"] {
            if text_of(&format!("{directory}/{licence}")) != text_of(licence) {
                findings.push(manifest.finding(1, format!("copy {licence} into {directory}")));
            }
        }
    }
    findings
}

/// The manifests of the published packages, with their directories.
fn published(sources: &[SourceFile]) -> impl Iterator<Item = (&SourceFile, &str)> {
    sources.iter().filter_map(|source| {
        let (directory, name) = source.path.rsplit_once('/')?;
        let top = directory.split('/').next()?;
        let is_private =
            has_line(source, "publish = false") || has_line(source, "  \"private\": true");
        let is_published = MANIFESTS.contains(&(top, name)) && !is_private;
        is_published.then_some((source, directory))
    })
}

/// The top directories that have packages, and the names of their manifests.
const MANIFESTS: [(&str, &str); 4] = [
    ("crates", "Cargo.toml"),
    ("bindings", "package.json"),
    ("bindings", "pyproject.toml"),
    ("go", "go.mod"),
];

fn has_line(source: &SourceFile, line: &str) -> bool {
    source.text.lines().any(|text| text == line)
}

fn relative_links(readme: &SourceFile) -> Vec<Finding> {
    let mut findings = Vec::new();
    for (line, text) in readme.lines() {
        let mut targets = BEFORE_TARGET.iter().flat_map(|before| text.split(before).skip(1));
        if targets.any(|target| !target.starts_with("https://") && !target.starts_with('#')) {
            findings.push(readme.finding(line, "a relative link is dead in a package"));
        }
    }
    findings
}

/// What precedes the target of a link or a picture, in Markdown and in HTML.
const BEFORE_TARGET: [&str; 4] = ["](", "]: ", "href=\"", "src=\""];

#[cfg(test)]
mod tests {
    use super::{dead_ends, without_licences};
    use crate::tidy::testing::{lines, source};

    #[test]
    fn relative_links_and_pictures_are_found() {
        let manifest = source("crates/a/Cargo.toml", "readme = \"README.md\"\n");
        let text = "[a](https://example.org) [b](#b)\n[c](../../SAFETY.md)\n![d](d.svg)\n\
            [e]: docs/e.md\n<img src=\"f.svg\">\n";
        let readme = source("crates/a/README.md", text);
        assert_eq!(lines(&dead_ends(&[manifest, readme])), [2, 3, 4, 5]);
    }

    #[test]
    fn only_a_published_crate_needs_its_own_readme() {
        let check = |manifest| {
            dead_ends(&[source("crates/a/Cargo.toml", manifest), source("crates/a/README.md", "")])
        };
        assert_eq!(lines(&check("readme.workspace = true\n")), [1]);
        assert!(check("publish = false\n").is_empty());
        assert_eq!(lines(&dead_ends(&[source("bindings/a/pyproject.toml", "")])), [1]);
        assert_eq!(lines(&dead_ends(&[source("bindings/a/package.json", "")])), [1]);
        assert_eq!(lines(&dead_ends(&[source("go/a/go.mod", "")])), [1]);
    }

    #[test]
    fn a_licence_that_is_missing_or_differs_is_found() {
        let check = |path, text| {
            let files = [source("LICENSE-MIT", "a"), source("go/a/go.mod", ""), source(path, text)];
            without_licences(&files).len()
        };
        assert_eq!(check("go/a/LICENSE-MIT", "a"), 0);
        assert_eq!(check("go/a/LICENSE-MIT", "b"), 1);
        assert_eq!(check("go/LICENSE-MIT", "a"), 1);
    }
}
