package transport

import "time"

// Oversleep keeps a time limit from blaming the server for this process. If a timer is late, the process was
// stopped or starved, and a reply may lie unread.
type Oversleep struct{ graces int }

// Grace returns how much longer to wait after a timer that was due at this time, or zero.
func (o *Oversleep) Grace(due time.Time) time.Duration {
	late := time.Since(due)
	if late < minOversleep || o.graces == maxGraces {
		return 0
	}
	o.graces++
	return min(minGrace+late, minSilence)
}

const (
	// minOversleep is more than a timer is late on an idle machine.
	minOversleep = 2 * time.Millisecond
	// minGrace: a busy Go program polls its sockets only every 10 ms.
	minGrace = 20 * time.Millisecond
	// maxGraces lets a process that is always starved notice an outage.
	maxGraces = 4
)
