//! Builds nothing. It only lets this crate depend on the `syn` of the macros; see `Cargo.toml`.

use syn as _;

fn main() {}
