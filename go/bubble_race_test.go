//go:build race

package tenure

import "runtime"

// Under the race detector, the tests run on one thread at a time. Go runs all timers of a bubble with one context of
// the detector, which crashes if two threads use it at once (golang/go#78156). The detector still finds races, since
// it looks for missing synchronization and not for overlap. The runs without the detector use all cores.
func init() { runtime.GOMAXPROCS(1) }
