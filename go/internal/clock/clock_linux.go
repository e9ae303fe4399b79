package clock

import "golang.org/x/sys/unix"

// System reads CLOCK_BOOTTIME. Go's own clock stops while the machine is suspended, and a TTL does not.
func System() Instant {
	var reading unix.Timespec
	if err := unix.ClockGettime(unix.CLOCK_BOOTTIME, &reading); err != nil {
		// Every kernel that Go supports has CLOCK_BOOTTIME. No lease is safe without a clock.
		panic("tenure: cannot read CLOCK_BOOTTIME: " + err.Error())
	}
	return Instant(reading.Nano())
}
