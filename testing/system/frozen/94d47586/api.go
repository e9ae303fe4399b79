// Package frozen uses each public name that the release 94d47586 introduced in Go.
// `cargo xtask compat` compiles it against today's modules; do not edit.
package frozen

import "example.com/tenure"

// is compiles only if its argument is assignable to T. For a function or a pointer, that requires
// the same signature or element type.
func is[T any](T) {}

func _(lock *tenure.Lock) {
	is[func() *tenure.Lock](lock.Candidate)
}

// rows has all methods that a user's own type needs.
type rows interface {
	Err() error
	Next() bool
	Scan(...any) error
}

func _(query tenure.Query, run func(string) (tenure.Rows, error), ours tenure.Rows, theirs rows) {
	is[func(string) (tenure.Rows, error)](query)
	is[tenure.Query](run)
	is[rows](ours)
	is[tenure.Rows](theirs)
}
