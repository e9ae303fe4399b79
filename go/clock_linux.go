package tenure

import "golang.org/x/sys/unix"

// systemClock reads CLOCK_BOOTTIME. Go's own clock stops while the machine is suspended, and a TTL does not.
func systemClock() instant {
	var reading unix.Timespec
	if err := unix.ClockGettime(unix.CLOCK_BOOTTIME, &reading); err != nil {
		// Every kernel that Go supports has it. No lease is safe without a clock.
		panic("tenure: cannot read CLOCK_BOOTTIME: " + err.Error())
	}
	return instant(reading.Nano())
}
