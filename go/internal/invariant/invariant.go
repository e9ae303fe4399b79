// Package invariant lets a rule check its own state after each transition, in tenure's tests only.
//
// An invariant must hold for any reply from a server, however odd. Each package has its own in invariants.go.
//
// A relation between two constants needs no test, since a negative constant does not convert to uint64. So this line
// compiles only if long > short, and without the 1 if long >= short:
//
//	const _ = uint64(long - short - 1)
package invariant

// IsChecked turns the checks on. Each of tenure's test packages that drives a rule sets it in an init function. It does
// not follow testing.Testing, which is also true in a user's tests.
var IsChecked bool

// Check panics with the name of an invariant that does not hold. Call it only if [IsChecked] is set.
func Check(holds bool, name string) {
	if !holds {
		panic("tenure: an invariant is broken: " + name)
	}
}
