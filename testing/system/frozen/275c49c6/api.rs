// Uses each public item that the release 275c49c6 introduced, one a line.
// Written by `cargo xtask compat freeze 275c49c6`; do not edit.


