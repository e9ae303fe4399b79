//! Turns the types and generics of rustdoc's JSON back into Rust.
//!
//! Whatever is not known here panics, so that no item is left out in silence.

use std::cell::Cell;
use std::collections::BTreeMap;

use serde_json::Value;

/// Spells the types of one item.
#[derive(Debug)]
pub(super) struct Syntax<'a> {
    /// The JSON of the crate that defines the item.
    pub(super) krate: &'a Value,
    /// The public path of each exported item, by the path of its definition.
    pub(super) exported: &'a BTreeMap<String, String>,
    /// What `Self` stands for.
    pub(super) own_type: String,
    /// Raised by a type of ours that users cannot name.
    pub(super) met_private: Cell<bool>,
}

impl Syntax<'_> {
    pub(super) fn ty(&self, ty: &Value) -> String {
        let (kind, inner) = tagged(ty);
        match kind {
            "resolved_path" => self.path(inner),
            "generic" if inner == "Self" => self.own_type.clone(),
            "primitive" if inner == "never" => "!".to_owned(),
            "generic" | "primitive" => text(inner).to_owned(),
            "tuple" => format!("({})", each(inner, "", |ty| self.ty(ty) + ",")),
            "slice" => format!("[{}]", self.ty(inner)),
            "array" => format!("[{}; {}]", self.ty(&inner["type"]), text(&inner["len"])),
            "impl_trait" => format!("impl {}", self.bounds(inner)),
            "borrowed_ref" => {
                let lifetime = inner["lifetime"].as_str().map(|name| format!("{name} "));
                let mutable = if inner["is_mutable"] == true { "mut " } else { "" };
                format!("&{}{mutable}{}", lifetime.unwrap_or_default(), self.ty(&inner["type"]))
            }
            "dyn_trait" => {
                let traits = each(&inner["traits"], " + ", |bound| self.path(&bound["trait"]));
                let lifetime = inner["lifetime"].as_str().map(|name| format!(" + {name}"));
                format!("(dyn {traits}{})", lifetime.unwrap_or_default())
            }
            "qualified_path" => {
                let ty = self.ty(&inner["self_type"]);
                format!("<{ty} as {}>::{}", self.path(&inner["trait"]), text(&inner["name"]))
            }
            _ => panic!("an unknown kind of type: {ty}"),
        }
    }

    /// A type or a trait, with its arguments.
    pub(super) fn path(&self, path: &Value) -> String {
        self.path_with(path, Vec::new())
    }

    /// The same with more arguments, such as `Error = E`.
    pub(super) fn path_with(&self, path: &Value, more: Vec<String>) -> String {
        let name = self.name(&path["id"]);
        let call = &path["args"]["parenthesized"];
        if !call.is_null() {
            let inputs = each(&call["inputs"], ", ", |ty| self.ty(ty));
            if call["output"].is_null() {
                return format!("{name}({inputs})");
            }
            return format!("{name}({inputs}) -> {}", self.ty(&call["output"]));
        }
        let args = &path["args"]["angle_bracketed"];
        let plain = list(&args["args"]).iter().map(|arg| match tagged(arg) {
            ("type", ty) => self.ty(ty),
            ("lifetime", name) => text(name).to_owned(),
            _ => panic!("an unknown kind of argument: {arg}"),
        });
        let named = list(&args["constraints"]).iter().map(|named| {
            let name = text(&named["name"]);
            match tagged(&named["binding"]) {
                ("equality", term) => format!("{name} = {}", self.ty(&term["type"])),
                ("constraint", bounds) => format!("{name}: {}", self.bounds(bounds)),
                _ => panic!("an unknown kind of constraint: {named}"),
            }
        });
        name + &in_angles(&plain.chain(named).chain(more).collect::<Vec<_>>())
    }

    /// The parameters of generics, without those that stand for an `impl Trait`.
    pub(super) fn parameters(generics: &Value) -> Vec<String> {
        let all = list(&generics["params"]).iter();
        let written = all.filter(|param| param["kind"]["type"]["is_synthetic"] != true);
        written.map(|param| text(&param["name"]).to_owned()).collect()
    }

    /// All bounds of generics, as predicates of a `where` clause.
    pub(super) fn predicates(&self, generics: &Value) -> Vec<String> {
        let mut predicates = Vec::new();
        for param in list(&generics["params"]) {
            let ty = &param["kind"]["type"];
            if ty["is_synthetic"] == false && !list(&ty["bounds"]).is_empty() {
                predicates.push(format!(
                    "{}: {}",
                    text(&param["name"]),
                    self.bounds(&ty["bounds"])
                ));
            }
        }
        for predicate in list(&generics["where_predicates"]) {
            let bound = &predicate["bound_predicate"];
            predicates.push(format!(
                "{}: {}",
                self.ty(&bound["type"]),
                self.bounds(&bound["bounds"])
            ));
        }
        predicates
    }

    fn bounds(&self, bounds: &Value) -> String {
        // A returned `impl Trait` is checked as an argument, where `use<…>` is not allowed.
        let kept = list(bounds).iter().filter(|bound| tagged(bound).0 != "use");
        each(&kept.cloned().collect(), " + ", |bound| match tagged(bound) {
            ("trait_bound", bound) => {
                let maybe = if bound["modifier"] == "maybe" { "?" } else { "" };
                format!("{maybe}{}", self.path(&bound["trait"]))
            }
            ("outlives", lifetime) => text(lifetime).to_owned(),
            _ => panic!("an unknown kind of bound: {bound}"),
        })
    }

    /// A path by which users can name an item. That of its definition often has private modules.
    fn name(&self, id: &Value) -> String {
        let defined = definition(self.krate, id);
        match defined.split("::").collect::<Vec<_>>().as_slice() {
            ["tenure" | "tenure_core", ..] => {
                self.exported.get(&defined).cloned().unwrap_or_else(|| {
                    self.met_private.set(true);
                    defined.clone()
                })
            }
            ["std" | "core" | "alloc", module, .., name] => format!("std::{module}::{name}"),
            ["redis", "aio", .., name] => format!("redis::aio::{name}"),
            [krate, .., name] => format!("{krate}::{name}"),
            _ => panic!("an item without a path: {id}"),
        }
    }
}

/// The path at which an item is defined.
pub(super) fn definition(krate: &Value, id: &Value) -> String {
    each(&krate["paths"][id.to_string()]["path"], "::", |step| text(step).to_owned())
}

/// The name and the content of a variant of one of rustdoc's enums.
pub(super) fn tagged(value: &Value) -> (&str, &Value) {
    match value.as_object().and_then(|object| object.iter().next()) {
        Some((tag, content)) => (tag, content),
        None => (text(value), &Value::Null),
    }
}

pub(super) fn text(value: &Value) -> &str {
    value.as_str().unwrap_or_else(|| panic!("not a string: {value}"))
}

/// The elements of an array; none for `null`.
pub(super) fn list(value: &Value) -> &[Value] {
    value.as_array().map_or(&[], Vec::as_slice)
}

pub(super) fn in_angles(words: &[String]) -> String {
    if words.is_empty() { String::new() } else { format!("<{}>", words.join(", ")) }
}

fn each(values: &Value, separator: &str, spell: impl FnMut(&Value) -> String) -> String {
    list(values).iter().map(spell).collect::<Vec<_>>().join(separator)
}
