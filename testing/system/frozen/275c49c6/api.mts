// The release 275c49c6 introduced no public name in Node.js.
// `cargo xtask compat` finds the release's tests by this file; do not edit.

export {};
