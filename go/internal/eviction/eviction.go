// Package eviction decides when a server that evicts keys may not be trusted with a new lock, or with the start of a job.
// It sends nothing and reads no clock.
//
// Most hosted services have a policy that evicts, but never fill their memory. So the rule acts only once a reply to
// INFO (a look) shows that the server has evicted a key. Rust has the same rule, and both clients run the cases in
// testing/eviction.
package eviction

import (
	"strconv"
	"time"

	"example.com/tenure/internal/clock"
	"example.com/tenure/internal/invariant"
	"example.com/tenure/internal/wire"
)

// State is what the looks at one server have shown about its eviction of keys. The zero value has had no look.
type State struct {
	// mayEvict says that the server's maxmemory-policy can evict keys.
	mayEvict bool
	// isHarmless says that the last look has shown that the server cannot evict.
	isHarmless bool
	// fullness is why the server must be taken for full, or None if it has room.
	fullness Pressure
	// count is the server's evicted_keys at countedAt, if hasCount is set.
	hasCount  bool
	count     uint64
	countedAt clock.Instant
	// riseEnds is until when the last rise of the count refuses locks.
	riseEnds clock.Instant
	// nextLook is zero if no further look is needed.
	nextLook clock.Instant
}

// Pressure says why a server may have evicted the key of a lock that is still held.
type Pressure string

// The pressures, as they appear in messages.
const (
	None        Pressure = ""
	Full        Pressure = "it uses over 90 % of its maxmemory"
	LimitHidden Pressure = "it has evicted some, and does not show its maxmemory"
	Rising      Pressure = "it has evicted some within the last minute"
)

// MayEvict reports whether the server's policy can evict keys. If not, the server is trusted.
func (s State) MayEvict() bool { return s.mayEvict }

// IsLookDue reports whether a look must precede the next request. readsJob says that this request reads the record of
// a job.
func (s State) IsLookDue(now clock.Instant, readsJob bool) bool {
	return s.nextLook != 0 && (now >= s.nextLook || readsJob && !s.isHarmless)
}

// RecordLook records a look. The reply is nil if the server hides INFO.
func (s *State) RecordLook(now clock.Instant, reply any) {
	if invariant.IsChecked {
		defer s.checkLook(*s, now)
	}
	limit, hasLimit := number(reply, "maxmemory")
	policy := wire.InfoField(reply, "maxmemory_policy")
	// Without a limit of memory, no policy evicts anything.
	isUnlimited := hasLimit && limit == 0
	s.mayEvict = policy != "" && policy != "noeviction" && !isUnlimited
	s.isHarmless = !s.mayEvict
	s.nextLook = 0
	// An operator may set the policy or the limit at any time.
	if policy != "" {
		s.nextLook = now.Add(lookInterval)
	}
	switch used, hasUsed := number(reply, "used_memory"); {
	case !hasLimit:
		s.fullness = LimitHidden
	case hasUsed && used >= limit-limit/10:
		s.fullness = Full
	default:
		s.fullness = None
	}
	count, hasCount := number(reply, "evicted_keys")
	if s.hasRisenTo(count, now) {
		s.riseEnds = now.Add(RiseLasts)
	}
	s.hasCount = hasCount
	s.count = count
	s.countedAt = now
}

// number returns a whole number from a reply to INFO, or zero and false if it is missing.
func number(reply any, name string) (uint64, bool) {
	value, err := strconv.ParseUint(wire.InfoField(reply, name), 10, 64)
	if err != nil {
		return 0, false
	}
	return value, true
}

// hasRisenTo reports whether this count shows an eviction within the last minute.
//
// A restart, a failover and CONFIG RESETSTAT begin the count anew, so even a lower count is a rise unless it is zero.
// After a longer gap between two looks, the eviction may be hours old, and the client knows no more than a new one
// would.
func (s State) hasRisenTo(count uint64, now clock.Instant) bool {
	return s.hasCount && count > 0 && count != s.count && now <= s.countedAt.Add(RiseLasts)
}

// RecordFailedLook records that a look has met a transient error, such as BUSY. The last look stays in force.
func (s *State) RecordFailedLook(now clock.Instant) {
	if invariant.IsChecked {
		defer s.checkFailedLook(*s, now)
	}
	s.nextLook = now.Add(retryPause)
}

// HasEvicted reports whether the server has evicted keys, so that a job's missing record proves nothing.
func (s State) HasEvicted() bool { return s.mayEvict && s.count > 0 }

// Pressure returns why new acquisitions must be refused now, or [None].
func (s State) Pressure(now clock.Instant) Pressure {
	switch {
	case s.HasEvicted() && s.fullness != None:
		return s.fullness
	case s.mayEvict && now < s.riseEnds:
		return Rising
	default:
		return None
	}
}

// IsOnTime reports whether a job may start now although its record may have been evicted. Near its scheduled time it
// may, since a record of that run would be too new for an eviction to be likely. That time is zero for a named period.
// Both times are by the server's clock.
func IsOnTime(now, scheduled time.Time) bool {
	return !scheduled.IsZero() && now.Sub(scheduled).Abs() <= onTime
}

const (
	// lookInterval is how old the last look may be while a server is in use. A look costs the server about as much as
	// one lock.
	lookInterval = 10 * time.Second
	// retryPause is the pause after a look that has failed, as in Rust.
	retryPause = 250 * time.Millisecond
	// RiseLasts is how long a rise of the count refuses locks. It exceeds the default TTLs, so a holder whose key was
	// evicted has noticed by then.
	RiseLasts = time.Minute
	// onTime is how far from its scheduled time a start is on time: the resolution of cron.
	onTime = time.Minute
)

const (
	// A count at the next routine look is recent enough to show a rise.
	_ = uint64(RiseLasts - lookInterval - 1)
	// A failed look is repeated sooner than a routine one.
	_ = uint64(lookInterval - retryPause - 1)
)
