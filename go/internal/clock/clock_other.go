//go:build !linux

package clock

import "time"

var start = time.Now()

// System reads Go's monotonic clock, which on some systems stops while the machine sleeps.
func System() Instant { return Instant(time.Since(start)) }
