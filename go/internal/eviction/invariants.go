package eviction

import (
	"example.com/tenure/internal/clock"
	"example.com/tenure/internal/invariant"
)

// checkLook checks what holds after any look.
func (s *State) checkLook(before State, now clock.Instant) {
	if s.mayEvict {
		invariant.Check(s.IsLookDue(now.Add(lookInterval), false), "only a further look can begin or end a refusal")
		invariant.Check(s.IsLookDue(now, true), "a job's record is read behind a fresh look")
	} else {
		invariant.Check(s.Pressure(now) == None && !s.HasEvicted(), "a server that cannot evict is trusted")
	}
	if pressure := s.Pressure(now); s.count == 0 {
		invariant.Check(pressure == None || pressure == Rising, "a full server is trusted until it evicts a key")
	}
	invariant.Check(s.riseEnds >= before.riseEnds, "no look cuts a rise short")
	if s.riseEnds != before.riseEnds {
		invariant.Check(before.hasCount && s.count > 0, "a rise needs an earlier count, and an evicted key")
	}
}

// checkFailedLook checks what holds after a look that has met a transient error.
func (s *State) checkFailedLook(before State, now clock.Instant) {
	s.checkLook(before, now)
	isSame := s.Pressure(now) == before.Pressure(now) && s.HasEvicted() == before.HasEvicted()
	invariant.Check(isSame, "a failed look changes no verdict")
}
