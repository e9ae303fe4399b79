// Package frozen is empty, since the release 275c49c6 introduced no public name in Go.
// `cargo xtask compat` finds the release's tests by this file; do not edit.
package frozen
