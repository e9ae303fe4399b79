//! Finds modules that depend on each other in a circle.

use std::collections::{BTreeMap, BTreeSet, VecDeque};

use super::{
    Finding, SourceFile, bindings,
    modules::{Modules, OWN_FILE},
};

/// Finds circles among the modules of one directory, each together with its children.
///
/// A module may use its parent, since it is a part of it. Only the root of a crate counts as a
/// module beside its children: nothing below it may use items of its file.
pub(super) fn of_modules(sources: &[SourceFile]) -> Vec<Finding> {
    let mut findings = Vec::new();
    for modules in Modules::of_crates(sources) {
        let mut rooms: BTreeMap<&[&str], Room<'_>> = BTreeMap::new();
        for arrow in modules.arrows() {
            let (room, [from, to]) = arrow.between();
            if room.is_empty() || ![from, to].contains(&OWN_FILE) {
                let used = rooms.entry(room).or_default().entry(from).or_default();
                used.entry(to).or_insert((arrow.source, arrow.line));
            }
        }
        findings.extend(rooms.values().flat_map(circles));
    }
    findings
}

/// Finds circles among the TypeScript and Python files of the bindings. Imports of types count too.
pub(super) fn of_bindings(sources: &[SourceFile]) -> Vec<Finding> {
    let mut room = Room::new();
    for source in sources {
        for (line, imported) in bindings::imports(source, sources) {
            let used = room.entry(&source.path).or_default();
            used.entry(&imported.path).or_insert((source, line));
        }
    }
    circles(&room)
}

/// Modules, with the modules that each uses, and the file and line of the first use.
type Room<'m> = BTreeMap<&'m str, BTreeMap<&'m str, (&'m SourceFile, usize)>>;

/// Finds one circle for each group of modules that depend on each other: the shortest one through
/// the group's first module.
fn circles(room: &Room<'_>) -> Vec<Finding> {
    let mut findings = Vec::new();
    let mut known = BTreeSet::new();
    for name in room.keys().copied() {
        let Some(circle) = way(room, name, name).filter(|_| !known.contains(name)) else {
            continue;
        };
        let is_in_group =
            |other: &&str| way(room, name, other).is_some() && way(room, other, name).is_some();
        known.extend(room.keys().copied().filter(is_in_group));
        let words = circle.join(" → ");
        for pair in circle.windows(2) {
            let [from, to] = pair else { continue };
            if let Some((source, line)) = room.get(from).and_then(|used| used.get(to)) {
                let what = format!("{from} uses {to}, in a circle: {words}");
                findings.push(source.finding(*line, what));
            }
        }
    }
    findings
}

/// The shortest path from one module to another, or from a module back to itself.
fn way<'m>(room: &Room<'m>, start: &'m str, end: &str) -> Option<Vec<&'m str>> {
    let mut ways = VecDeque::from([vec![start]]);
    let mut seen = BTreeSet::new();
    while let Some(way) = ways.pop_front() {
        let used = way.last().and_then(|last| room.get(last));
        for next in used.into_iter().flat_map(BTreeMap::keys) {
            let longer = way.iter().copied().chain([*next]).collect();
            if *next == end {
                return Some(longer);
            }
            if seen.insert(next) {
                ways.push_back(longer);
            }
        }
    }
    None
}

#[cfg(test)]
mod tests {
    use super::{of_bindings, of_modules};
    use crate::tidy::testing::{lines, source};

    #[test]
    fn a_circle_is_found_in_every_crate() {
        for crate_dir in ["crates/core", "crates/cli", "testing/models", "testing/bench", "xtask"] {
            let file = |name: &str, text| source(&format!("{crate_dir}/src/{name}"), text);
            let files = [
                file("main.rs", "mod a;\nmod b;\nmod c;\n"),
                file("a.rs", "use crate::c::C;\nuse crate::b::B;\n"),
                file("b/mod.rs", "mod inner;\n"),
                file("b/inner.rs", "\nfn f() { crate::a::f() }\n"),
                file("c.rs", "use std::fmt;\n"),
            ];
            let found = of_modules(&files);
            assert_eq!(lines(&found), [2, 2], "{crate_dir}");
            let first = format!("{crate_dir}/src/a.rs:2: a uses b, in a circle: a → b → a");
            assert_eq!(found[0].to_string(), first);
        }
    }

    #[test]
    fn a_circle_is_found_in_the_addon() {
        let files = [
            source("bindings/node/addon/lib.rs", "mod a;\nmod b;\n"),
            source("bindings/node/addon/a.rs", "use crate::b::B;\n"),
            source("bindings/node/addon/b.rs", "use crate::a::A;\n"),
        ];
        assert_eq!(lines(&of_modules(&files)), [1, 1]);
    }

    #[test]
    fn a_circle_is_found_in_typescript() {
        let files = [
            source("bindings/node/src/a.ts", "import {\n  b,\n} from \"./inner/b.js\";\n"),
            source("bindings/node/src/inner/b.ts", "import type { A } from \"../a.js\";\n"),
            source("bindings/node/src/c.ts", "export { a } from \"./a.js\";\n"),
        ];
        assert_eq!(lines(&of_bindings(&files)), [3, 1]);
    }

    #[test]
    fn a_circle_is_found_in_python() {
        let files = [
            source("bindings/python/tenure/_a.py", "import os\nfrom . import _native, _b as b\n"),
            source("bindings/python/tenure/_b.py", "    from .inner._c import C\n"),
            source("bindings/python/tenure/inner/_c.py", "\n\nfrom .._a import A\n"),
        ];
        assert_eq!(lines(&of_bindings(&files)), [2, 1, 3]);
    }

    #[test]
    fn a_child_may_use_its_parent_but_not_the_root_of_the_crate() {
        let root = "mod a;\nuse self::a::A;\npub struct Root;\n";
        let files = [
            source("xtask/src/main.rs", root),
            source("xtask/src/a.rs", "mod b;\nuse self::b::B;\npub struct A;\n"),
            source("xtask/src/a/b.rs", "use super::A;\npub struct B;\n"),
        ];
        assert!(of_modules(&files).is_empty());
        let [root, a, _] = files;
        let files = [root, a, source("xtask/src/a/b.rs", "use crate::Root;\n")];
        assert_eq!(lines(&of_modules(&files)), [1, 2]);
    }
}
