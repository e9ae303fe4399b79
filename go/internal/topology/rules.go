package topology

import (
	"maps"
	"slices"
	"time"
)

// rules are the part of a [View] that differs between a cluster and sentinels. They decide which servers to ask in a
// round (one refresh of the primaries), and whose answers to believe.
type rules interface {
	// interval is the time between two rounds while the client is in use and nothing fails.
	interval() time.Duration
	// idleQuestion is the one command by which an idle client learns of new sources.
	idleQuestion() Question

	beginRound(now time.Time, why reason, s *sources)
	// isInRound reports whether a round is waiting for answers. Such a round ends when advance returns a verdict.
	isInRound() bool
	// deadline is when the round stops waiting for the slower sources, or zero.
	deadline(s *sources) time.Time
	// wantsRound reports whether an answer that arrived outside of a round calls for a new round.
	wantsRound() bool

	handleReply(now time.Time, from string, reply Event, s *sources)
	handleFailure(from string, failure Failure)
	handleSwitch(now time.Time, from string, s *sources)
	// advance asks further sources if the round needs them, and judges the answers so far. An empty verdict says that
	// the known primaries stay.
	advance(now time.Time, s *sources) (verdict Report, hasVerdict bool)

	requiredProof(address string, s *sources) Proof
}

// reason says why a round begins, from the least to the most pressing.
type reason int

const (
	noReason reason = iota
	routine
	// afterFailure says that a request has failed or was redirected, so the known primaries may be wrong.
	afterFailure
	// confirmation says that requests wait for the round, since the client is new or has been idle.
	confirmation
)

// waitForOthers is how long after its first answer a round waits for the remaining sources.
func waitForOthers(isAgreed bool, s *sources) time.Duration {
	isAnyAwaited := len(s.awaited()) > 0
	switch {
	case isAnyAwaited && !isAgreed:
		return agreementTimeout
	case isAnyAwaited || !isAgreed:
		return grace
	default:
		return 0
	}
}

// mostTelling returns the first permanent failure, or else the first failure. It returns the zero value if there are
// none.
func mostTelling(failures []Failure) Failure {
	if len(failures) == 0 {
		return Failure{}
	}
	return firstBest(failures, func(f Failure) rank { return rank{oneIf(f.IsPermanent)} })
}

// knownIDs has the ids that identify a cluster or a group of sentinels wherever it moves, each with the time when a
// source last named it.
type knownIDs map[string]time.Time

// learn adds the ids that a trusted source has named, and forgets those that none names any longer.
func (k knownIDs) learn(now time.Time, ids []string) {
	for _, id := range ids {
		k[id] = now
	}
	maps.DeleteFunc(k, func(_ string, namedAt time.Time) bool { return now.Sub(namedAt) >= forgetAfter })
}

func (k knownIDs) containsAny(ids []string) bool {
	return slices.ContainsFunc(ids, func(id string) bool { return !k[id].IsZero() })
}

// areStrangers reports whether two lists of IDs have none in common. It is false if either is empty, so a service that
// hides its IDs is never taken for another deployment.
func areStrangers(ids, others []string) bool {
	return len(ids) > 0 && len(others) > 0 && !overlap(ids, others)
}

const (
	// headStart is how long the view waits for a source before it also tries another source or connection. A healthy
	// source nearby answers within this time.
	headStart = 100 * time.Millisecond
	// grace is how long a round waits for the other sources once enough agree, in case one has newer information.
	grace = 50 * time.Millisecond
	// agreementTimeout is how long a round waits after its first answer for others to confirm it.
	agreementTimeout = 400 * time.Millisecond
	// forgetAfter is how long the view remembers a server that no source names any longer.
	forgetAfter = 10 * time.Minute
	// panel is how many cluster nodes a routine round asks at first: the fewest among which a majority can outvote a
	// stale one.
	panel = 3
)
