//! Reads the module declarations, imports and paths of a Rust file.

use super::tokens::{RustToken, tokens};
use crate::tidy::SourceFile;

/// The declarations, imports and paths of a file.
#[derive(Debug, Default)]
pub(super) struct Code<'a> {
    /// The modules that have a file of their own.
    pub(super) modules: Vec<&'a str>,
    pub(super) imports: Vec<Import<'a>>,
    pub(super) references: Vec<PathUse<'a>>,
}

/// A name that the module imports.
#[derive(Debug)]
pub(super) struct Import<'a> {
    pub(super) name: &'a str,
    pub(super) path: Vec<&'a str>,
}

/// A path in the code.
#[derive(Debug)]
pub(super) struct PathUse<'a> {
    pub(super) line: usize,
    pub(super) path: Vec<&'a str>,
}

/// Reads the declarations, imports and paths of a file.
pub(super) fn read(source: &SourceFile) -> Code<'_> {
    let tokens = tokens(source);
    let mut code = Code::default();
    // The brace depths at which inline modules begin.
    let mut depth = 0_usize;
    let mut inline = Vec::new();
    let mut is_public = false;
    let mut rest = tokens.as_slice();
    while let Some((token, after)) = rest.split_first() {
        rest = after;
        match (token.text, after) {
            ("{", _) => depth += 1,
            ("}", _) => {
                depth = depth.saturating_sub(1);
                inline.pop_if(|begins| *begins == depth);
            }
            ("pub", [RustToken { text: "(", .. }, ..]) => {
                // The path in `pub(in path)` does not use that module.
                let end = after.iter().position(|token| token.text == ")").unwrap_or(0);
                rest = after.get(end + 1..).unwrap_or_default();
            }
            ("mod", [name, RustToken { text: ";", .. }, ..]) => code.modules.push(name.text),
            ("mod", [_, RustToken { text: "{", .. }, ..]) => inline.push(depth),
            ("use", _) => {
                let mut found = Vec::new();
                rest = tree(after, &[], &mut found);
                for (line, name, path) in found {
                    let path = from_file(path, inline.len());
                    if inline.is_empty() && depth == 0 {
                        code.imports.push(Import { name, path: path.clone() });
                    }
                    if !is_public || names(&tokens, name) > 1 {
                        code.references.push(PathUse { line, path });
                    }
                }
            }
            (_, [RustToken { text: "::", .. }, ..]) if is_name(token) => {
                let path = path_from(token, after);
                rest = after.get(2 * path.len() - 2..).unwrap_or_default();
                let path = from_file(path, inline.len());
                code.references.push(PathUse { line: token.line, path });
            }
            _ => {}
        }
        is_public = token.text == "pub";
    }
    code
}

/// How often a name occurs, except as a method.
fn names(tokens: &[RustToken<'_>], name: &str) -> usize {
    let pairs = tokens.iter().zip(tokens.iter().skip(1));
    pairs.filter(|(before, token)| token.text == name && before.text != ".").count()
}

/// Reads an import tree, and returns the tokens after it.
fn tree<'t, 'a>(
    mut rest: &'t [RustToken<'a>],
    prefix: &[&'a str],
    found: &mut Vec<(usize, &'a str, Vec<&'a str>)>,
) -> &'t [RustToken<'a>] {
    let mut path = prefix.to_vec();
    let mut alias = None;
    let mut line = 0;
    while let Some((token, after)) = rest.split_first() {
        match (token.text, after) {
            ("{", _) => {
                rest = after;
                while rest.first().is_some_and(|token| !["}", ";"].contains(&token.text)) {
                    rest = tree(rest, &path, found);
                    if let Some((RustToken { text: ",", .. }, after)) = rest.split_first() {
                        rest = after;
                    }
                }
                return rest.get(1..).unwrap_or_default();
            }
            ("," | "}" | ";", _) => break,
            ("as", [name, ..]) => alias = Some(name.text),
            ("::" | "*", _) => {}
            ("self", _) if !path.is_empty() => {}
            (name, _) if alias.is_none() => path.push(name),
            _ => {}
        }
        (line, rest) = (token.line, after);
    }
    if let Some(name) = alias.or_else(|| path.last().copied()) {
        found.push((line, name, path));
    }
    rest
}

/// The path that begins with this token.
fn path_from<'a>(first: &RustToken<'a>, after: &[RustToken<'a>]) -> Vec<&'a str> {
    let (pairs, _) = after.as_chunks();
    let next = pairs.iter().map_while(|pair| match pair {
        [RustToken { text: "::", .. }, name] if is_name(name) => Some(name.text),
        _ => None,
    });
    std::iter::once(first.text).chain(next).collect()
}

/// Converts a path in an inline module into a path from the file's module.
fn from_file(path: Vec<&str>, inline: usize) -> Vec<&str> {
    let up = path.iter().take(inline).take_while(|name| **name == "super").count();
    if up == 0 {
        return path;
    }
    let rest = path.get(up..).unwrap_or_default();
    let own = (rest.first() != Some(&"super")).then_some("self");
    own.into_iter().chain(rest.iter().copied()).collect()
}

fn is_name(token: &RustToken<'_>) -> bool {
    token.text.starts_with(|c: char| c.is_alphabetic() || c == '_')
}
