// Uses each public item that the release 53792404 introduced, one a line.
// Written by `cargo xtask compat freeze 53792404`; do not edit.


