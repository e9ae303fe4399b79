//! `tenure dashboard`, as Prometheus and the page's script use it.

mod access;
mod locks;
mod outage;
mod process;
#[path = "../../support/dashboard.rs"]
mod support;

use serde_json::Value;

use self::support::{Dashboard, acquire, release};

/// The path of the details of a lock.
fn details(key: &str) -> String {
    let id: String = key.bytes().map(|byte| format!("{byte:02x}")).collect();
    format!("api/lock?id={id}")
}

/// One member of each object in an array.
fn column(rows: &Value, name: &str) -> Value {
    rows.as_array().unwrap().iter().map(|row| row[name].clone()).collect()
}
