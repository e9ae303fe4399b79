package transport

import "time"

// Oversleep extends a time limit whose timer fires late. A late timer means that this process was frozen or starved of
// CPU, so the server's reply may have arrived and still be unread.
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
	// minOversleep is how late a timer must be to extend a time limit. On an idle machine, timers are less late.
	minOversleep = 2 * time.Millisecond
	// minGrace is the shortest extension of a time limit, since a busy Go program polls its sockets only every 10 ms.
	minGrace = 20 * time.Millisecond
	// maxGraces is how often one time limit may be extended, so that a process that is always starved still notices an
	// outage.
	maxGraces = 4
)
