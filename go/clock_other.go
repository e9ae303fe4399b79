//go:build !linux

package tenure

import "time"

var start = time.Now()

// systemClock reads Go's monotonic clock, which on some systems stops while the machine sleeps.
func systemClock() instant { return instant(time.Since(start)) }
