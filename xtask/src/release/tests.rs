//! The steps, with the answers that the real clients give.

use std::cell::RefCell;

use super::{CommandFailure, VERSION, step};

/// The beginning of a line, and what it prints. `{V}` is the version.
type Answer = (&'static str, Result<&'static str, &'static str>);

/// Returns whether a step succeeds. It must run exactly these lines, in this order.
fn succeeds(words: &[&str], answers: &[Answer]) -> bool {
    let answers = RefCell::new(answers.iter());
    let outcome = step(words, &|line| {
        let (beginning, answer) = answers.borrow_mut().next().expect(line);
        assert!(line.starts_with(beginning), "{line}");
        answer.map(|text| text.replace("{V}", VERSION)).map_err(CommandFailure::new)
    });
    assert_eq!(answers.borrow_mut().next(), None);
    outcome.is_ok()
}

const NOT_ON_NPM: Answer = ("npm view", Ok("[\"0.0.0\", \"{V}0\"]"));
const ON_NPM: Answer = ("npm view", Ok("[\"0.0.0\", \"{V}\"]"));
const NO_CRATE: Answer = ("cargo info", Err("error: could not find `a@1` in registry"));
const CRATE: Answer = ("cargo info", Ok("version: {V}"));
const PIP: &str = "python3 -m pip index";

#[test]
fn a_new_version_needs_a_token() {
    let with_token = ("npm publish", Ok("npm verbose oidc Successfully retrieved and set token"));
    let without = ("npm publish", Ok("npm verbose oidc Failed token exchange request"));
    assert!(succeeds(&["check", "node-a"], &[NOT_ON_NPM, with_token]));
    assert!(!succeeds(&["check", "node-a"], &[NOT_ON_NPM, without]));
    for answer in [Ok("Available versions: {V}0, 0.0.1\n"), Err("No matching distribution found")] {
        assert!(succeeds(&["check", "python-a"], &[(PIP, answer), ("pipx run uv", Ok(""))]));
        assert!(!succeeds(&["check", "python-a"], &[(PIP, answer), ("pipx run uv", Err(""))]));
    }
}

#[test]
fn a_published_version_passes_only_if_it_is_from_this_commit() {
    let on_pypi = (PIP, Ok("Available versions: {V}, 0.0.1\n"));
    for (package, published) in [("node-a", ON_NPM), ("python-a", on_pypi), ("rust-a", CRATE)] {
        for (tag, is_ours) in [("", false), ("0123\trefs", false), ("abcd\trefs", true)] {
            let answers = [published, ("git ls-remote", Ok(tag)), ("git rev-parse", Ok("abcd\n"))];
            assert_eq!(succeeds(&["check", package], &answers), is_ours, "{package} {tag}");
        }
    }
}

#[test]
fn a_registry_that_does_not_answer_fails_the_check() {
    assert!(!succeeds(&["check", "node-a"], &[("npm view", Err("ECONNREFUSED"))]));
    assert!(!succeeds(&["check", "rust-a"], &[("cargo info", Err("failed to download"))]));
    assert!(!succeeds(&["check", "python-a"], &[(PIP, Err("Retrying\nNo matching distribution"))]));
}

#[test]
fn only_what_is_missing_is_uploaded() {
    assert!(succeeds(&["upload", "node-a"], &[NOT_ON_NPM, ("npm publish", Ok(""))]));
    assert!(succeeds(&["upload", "node-a"], &[ON_NPM]));
    assert!(succeeds(&["upload", "rust-a"], &[NO_CRATE, ("cargo publish", Ok(""))]));
    assert!(!succeeds(&["upload", "rust-a"], &[NO_CRATE, ("cargo publish", Err(""))]));
    assert!(succeeds(&["upload", "rust-a"], &[CRATE]));
}

#[test]
fn a_draft_is_made_once_and_a_public_page_keeps_its_files() {
    let view = "gh release view";
    let create = ("gh release create", Ok(""));
    let upload = ("gh release upload", Ok(""));
    assert!(succeeds(&["draft"], &[(view, Err("release not found")), create, upload]));
    assert!(succeeds(&["draft"], &[(view, Ok("true\n")), upload]));
    assert!(succeeds(&["draft"], &[(view, Ok("false\n"))]));
    assert!(!succeeds(&["draft"], &[(view, Err("HTTP 502"))]));
}
