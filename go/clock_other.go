//go:build !linux

package tenure

import "time"

var start = time.Now()

// now reads Go's monotonic clock, which on some systems stops while the machine sleeps.
func now() instant { return instant(time.Since(start)) }
