//! The output of `tenure list`, taken apart.

use serde_json::Value;

use crate::setups::at;

/// The rows below the headings, as their cells.
pub(crate) fn rows(servers: &str, options: &str) -> Vec<Vec<String>> {
    let table = at(servers, &format!("list {options}")).run().code(0).silent().stdout;
    let cells = |line: &str| {
        line.split("  ").map(str::trim).filter(|cell| !cell.is_empty()).map(str::to_owned).collect()
    };
    table.lines().skip(1).map(cells).collect()
}

/// The objects, sorted by their keys.
pub(crate) fn objects(servers: &str, options: &str) -> Vec<Value> {
    let lines = at(servers, &format!("list --json {options}")).run().code(0).silent().stdout;
    let mut objects: Vec<Value> =
        lines.lines().map(|line| serde_json::from_str(line).unwrap()).collect();
    objects.sort_by_key(|object| object["id"].to_string());
    objects
}
