//! Writes a line for each public item, which compiles only while the item is as it was.

use std::cell::Cell;
use std::collections::BTreeMap;

use serde_json::Value;

use super::syntax::{Syntax, definition, in_angles, list, tagged, text};

/// The lines for all items of the first crate, sorted. Each begins with the item's name in a
/// comment.
pub(super) fn lines(crates: &[Value; 2]) -> Vec<String> {
    let [library, _] = crates;
    let mut exports = Vec::new();
    collect_exports(crates, item(library, &library["root"]), "tenure", &mut exports);
    let mut lines = Vec::new();
    let paths =
        exports.iter().map(|one| (definition(one.krate, &one.item["id"]), one.path.clone()));
    let exported: BTreeMap<_, _> = paths.collect();
    for export in &exports {
        let generics = Syntax::parameters(&tagged(&export.item["inner"]).1["generics"]);
        let syntax = Syntax {
            krate: export.krate,
            exported: &exported,
            own_type: export.path.clone() + &in_angles(&generics),
            met_private: Cell::new(false),
        };
        ItemWriter { syntax, path: &export.path, generics, lines: &mut lines }.export(export.item);
    }
    lines.sort();
    lines.dedup();
    lines
}

/// An item under one of its public paths.
struct Export<'a> {
    path: String,
    krate: &'a Value,
    item: &'a Value,
}

fn collect_exports<'a>(
    crates: &'a [Value; 2],
    module: &'a Value,
    path: &str,
    exports: &mut Vec<Export<'a>>,
) {
    let [library, _] = crates;
    for member in public_items(library, &module["inner"]["module"]["items"]) {
        match tagged(&member["inner"]) {
            ("module", _) => {
                let path = format!("{path}::{}", text(&member["name"]));
                collect_exports(crates, member, &path, exports);
            }
            ("use", import) => {
                let (krate, item) = defined_at(crates, &definition(library, &import["id"]));
                if !is_hidden(item) {
                    let path = format!("{path}::{}", text(&import["name"]));
                    exports.push(Export { path, krate, item });
                }
            }
            _ => {
                let path = format!("{path}::{}", text(&member["name"]));
                exports.push(Export { path, krate: library, item: member });
            }
        }
    }
}

/// Finds an item, and the crate that defines it.
fn defined_at<'a>(crates: &'a [Value; 2], path: &str) -> (&'a Value, &'a Value) {
    for krate in crates {
        let mut items = krate["index"].as_object().expect("an index").values();
        if let Some(found) = items.find(|item| definition(krate, &item["id"]) == path) {
            return (krate, found);
        }
    }
    panic!("no crate defines {path}");
}

fn item<'a>(krate: &'a Value, id: &Value) -> &'a Value {
    &krate["index"][id.to_string()]
}

/// The items with these ids, without those that the documentation hides or deprecates.
fn public_items<'a>(krate: &'a Value, ids: &'a Value) -> impl Iterator<Item = &'a Value> {
    list(ids).iter().map(|id| item(krate, id)).filter(|item| !is_hidden(item))
}

fn is_hidden(item: &Value) -> bool {
    let is_hiding = |attribute: &Value| attribute["other"] == "#[doc(hidden)]";
    list(&item["attrs"]).iter().any(is_hiding) || !item["deprecation"].is_null()
}

fn is_exhaustive(item: &Value) -> bool {
    !list(&item["attrs"]).iter().any(|attribute| attribute == "non_exhaustive")
}

/// A pattern for a struct or a variant. One without fields is written as users write it, which a
/// constant of the same name satisfies, too.
fn pattern(path: &str, owner: &Value, shape: &Value) -> String {
    let is_unit = tagged(shape).1.is_null() && is_exhaustive(owner);
    if is_unit { path.to_owned() } else { format!("{path} {{ .. }}") }
}

/// Auto traits and markers that only unstable Rust can name, and the two for `catch_unwind`, which
/// follow from private fields.
const SKIPPED_TRAITS: [&str; 6] =
    ["Freeze", "StructuralPartialEq", "TrivialClone", "UnsafeUnpin", "RefUnwindSafe", "UnwindSafe"];

/// Writes the lines of one export.
struct ItemWriter<'a> {
    syntax: Syntax<'a>,
    path: &'a str,
    /// The parameters of the exported type.
    generics: Vec<String>,
    lines: &'a mut Vec<String>,
}

impl ItemWriter<'_> {
    fn export(&mut self, export: &Value) {
        let (kind, inner) = tagged(&export["inner"]);
        match kind {
            "constant" => self.constant("", &inner["type"]),
            "function" => self.function("", &Value::Null, inner),
            "struct" => self.fields("", export, &inner["kind"]),
            "enum" => self.variants(export, inner),
            // `by_hand.rs` implements it, which also notices a new method.
            "trait" => self.add("", &format!("fn f<T: {}>() {{}}", self.path)),
            _ => panic!("{}: an unknown kind of item: {kind}", self.path),
        }
        for block in public_items(self.syntax.krate, &inner["impls"]) {
            let block = &block["inner"]["impl"];
            if block["trait"].is_null() {
                self.members(block);
            } else if block["blanket_impl"].is_null() && block["is_negative"] == false {
                self.implementation(block);
            }
        }
    }

    /// Adds a line for the export's path and this suffix.
    fn add(&mut self, suffix: &str, code: &str) {
        let name = self.path.trim_start_matches("tenure::");
        if self.syntax.met_private.replace(false) {
            self.lines.push(format!("/* {name}{suffix} */ // has a type that users cannot name"));
        } else {
            self.lines.push(format!("/* {name}{suffix} */ const _: () = {{ {code} }};"));
        }
    }

    fn constant(&mut self, suffix: &str, ty: &Value) {
        let code = format!("const _: {} = {}{suffix};", self.syntax.ty(ty), self.path);
        self.add(suffix, &code);
    }

    fn variants(&mut self, export: &Value, inner: &Value) {
        let mut arms = String::new();
        for variant in public_items(self.syntax.krate, &inner["variants"]) {
            let suffix = format!("::{}", text(&variant["name"]));
            self.fields(&suffix, variant, &variant["inner"]["variant"]["kind"]);
            let shape = &variant["inner"]["variant"]["kind"];
            arms +=
                &format!("{} => {{}} ", pattern(&format!("{}{suffix}", self.path), variant, shape));
        }
        if is_exhaustive(export) {
            let generics = in_angles(&self.generics);
            let own = &self.syntax.own_type;
            self.add(
                " is exhaustive",
                &format!("fn f{generics}(x: {own}) {{ match x {{ {arms}}} }}"),
            );
        }
    }

    /// Reads each field of a struct or a variant, and builds it where users can.
    fn fields(&mut self, suffix: &str, owner: &Value, shape: &Value) {
        let path = format!("{}{suffix}", self.path);
        let own = self.syntax.own_type.clone();
        let generics = in_angles(&self.generics);
        let (form, content) = tagged(shape);
        let ids = if form == "tuple" { list(content) } else { list(&content["fields"]) };
        let is_private = |id: &Value| id.is_null() || is_hidden(item(self.syntax.krate, id));
        let has_private = content["has_stripped_fields"] == true || ids.iter().any(is_private);
        let public: Vec<_> = ids.iter().filter(|id| !is_private(id)).collect();
        let matched = pattern(&path, owner, shape);
        self.add(suffix, &format!("fn f{generics}(x: {own}) {{ if let {matched} = x {{}} }}"));
        let mut names = Vec::new();
        let mut parameters = Vec::new();
        for id in public {
            let field = item(self.syntax.krate, id);
            let name = text(&field["name"]);
            let ty = self.syntax.ty(&field["inner"]["struct_field"]);
            let read = format!("if let {path} {{ {name}: ref y, .. }} = x {{ let _: &{ty} = y; }}");
            self.add(
                &format!("{suffix}::{name}"),
                &format!("fn f{generics}(x: {own}) {{ {read} }}"),
            );
            let variable = if form == "tuple" { format!("x{name}") } else { name.to_owned() };
            parameters.push(format!("{variable}: {ty}"));
            names.push(variable);
        }
        if has_private || !is_exhaustive(owner) {
            return;
        }
        let built = match form {
            "tuple" => format!("{path}({})", names.join(", ")),
            _ if content.is_null() => path,
            _ => format!("{path} {{ {} }}", names.join(", ")),
        };
        let code = format!("fn f{generics}({}) -> {own} {{ {built} }}", parameters.join(", "));
        self.add(&format!("{suffix} can be built"), &code);
    }

    fn members(&mut self, block: &Value) {
        let own_type = self.syntax.ty(&block["for"]);
        let general = std::mem::replace(&mut self.syntax.own_type, own_type);
        for member in public_items(self.syntax.krate, &block["items"]) {
            let suffix = format!("::{}", text(&member["name"]));
            match tagged(&member["inner"]) {
                ("function", function) => self.function(&suffix, &block["generics"], function),
                ("assoc_const", constant) => self.constant(&suffix, &constant["type"]),
                (kind, _) => panic!("{}{suffix}: an unknown kind of member: {kind}", self.path),
            }
        }
        self.syntax.own_type = general;
    }

    /// Calls a function from one with the same signature. `outer` are the generics of its `impl`.
    fn function(&mut self, suffix: &str, outer: &Value, function: &Value) {
        let all = [outer, &function["generics"]];
        let mut parameters = all.map(Syntax::parameters).concat();
        parameters.sort_by_key(|name| !name.starts_with('\''));
        let predicates = all.map(|generics| self.syntax.predicates(generics)).concat();
        let mut inputs = Vec::new();
        let mut arguments = Vec::new();
        for (position, input) in list(&function["sig"]["inputs"]).iter().enumerate() {
            inputs.push(format!("x{position}: {}", self.syntax.ty(&input[1])));
            arguments.push(format!("x{position}"));
        }
        let head = format!("fn f{}({})", in_angles(&parameters), inputs.join(", "));
        let head = head + &where_clause(&predicates);
        // An `impl` for one instance of a generic type may share its names with that for another.
        let is_for_instance =
            !self.generics.is_empty() && !outer.is_null() && list(&outer["params"]).is_empty();
        let owner =
            if is_for_instance { &format!("<{}>", self.syntax.own_type) } else { self.path };
        let call = format!("{owner}{suffix}({})", arguments.join(", "));
        let output = &function["sig"]["output"];
        let output = if output.is_null() { "()".to_owned() } else { self.syntax.ty(output) };
        let is_async = function["header"]["is_async"] == true;
        let code = if is_async {
            format!("async {head} {{ let _: {output} = {call}.await; }}")
        } else if output.contains("impl ") {
            format!("{head} {{ {} }}", passed_as_argument(&call, &output, &parameters))
        } else if function["header"]["is_const"] == true {
            format!("const {head} {{ let y: {output} = {call}; std::mem::forget(y); }}")
        } else {
            format!("{head} {{ let _: {output} = {call}; }}")
        };
        self.add(suffix, &code);
        // With generics it depends on the caller; `by_hand.rs` has those functions.
        let is_generic = !list(&function["generics"]["params"]).is_empty()
            || parameters.iter().any(|name| !name.starts_with('\''));
        if is_async && !is_generic {
            self.add(&format!("{suffix} is Send"), &format!("{head} {{ is_send({call}); }}"));
        }
    }

    /// Requires a trait of a type, under the conditions of the `impl`.
    fn implementation(&mut self, block: &Value) {
        let defined = definition(self.syntax.krate, &block["trait"]["id"]);
        let name = defined.rsplit("::").next().unwrap_or_default();
        if SKIPPED_TRAITS.contains(&name) {
            return;
        }
        let mut associated = Vec::new();
        for id in list(&block["items"]) {
            let member = item(self.syntax.krate, id);
            if let ("assoc_type", ty) = tagged(&member["inner"]) {
                associated.push(format!(
                    "{} = {}",
                    text(&member["name"]),
                    self.syntax.ty(&ty["type"])
                ));
            }
        }
        let bound = self.syntax.path_with(&block["trait"], associated);
        let mut parameters = Syntax::parameters(&block["generics"]);
        let required = format!("{}: {bound}", self.syntax.ty(&block["for"]));
        let required = with_lifetime(&required, "'static");
        let conditions = where_clause(&self.syntax.predicates(&block["generics"]));
        let generics = in_angles(&parameters);
        parameters.retain(|name| !name.starts_with('\''));
        let turbofish = if parameters.is_empty() { "" } else { "::" };
        let arguments = in_angles(&parameters);
        let code = format!(
            "fn g{generics}() where {required} {{}} \
             fn f{generics}(){conditions} {{ g{turbofish}{arguments}(); }}"
        );
        self.add(&format!(": {name}"), &code);
    }
}

/// Checks that a call has the type `output`, with an `impl Trait`, which `let` does not allow. An
/// inner function cannot use the outer one's `parameters`, so it repeats those in `output`.
fn passed_as_argument(call: &str, output: &str, parameters: &[String]) -> String {
    let words: Vec<_> = output.split(|c: char| !c.is_alphanumeric() && c != '_').collect();
    let mut used = parameters.to_vec();
    used.retain(|name| words.contains(&name.as_str()));
    let arguments = if used.is_empty() { String::new() } else { format!("::{}", in_angles(&used)) };
    used.insert(0, "'r".to_owned());
    let output = with_lifetime(output, "'r");
    format!("fn g{}(_: {output}) {{}} g{arguments}({call});", in_angles(&used))
}

fn where_clause(predicates: &[String]) -> String {
    if predicates.is_empty() { String::new() } else { format!(" where {}", predicates.join(", ")) }
}

/// Names the elided lifetimes, for the places that allow none.
fn with_lifetime(code: &str, lifetime: &str) -> String {
    let named =
        code.replace('&', &format!("&{lifetime} ")).replace(&format!("&{lifetime} '"), "&'");
    named.replace("'_", lifetime)
}
