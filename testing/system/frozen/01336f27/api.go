// Package frozen uses each public name that the release 01336f27 introduced in Go.
// `cargo xtask compat` compiles it against today's modules; do not edit.
package frozen

import "example.com/tenure"

func _(options *tenure.Options) *bool {
	return &options.ManualRenewal
}
