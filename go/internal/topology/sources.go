package topology

import (
	"cmp"
	"maps"
	"net"
	"slices"
	"time"
)

// sources are the sentinels or cluster nodes that the view can ask: those that the user has listed, which it never
// forgets, and those that it has discovered.
type sources struct {
	states  map[string]*sourceState
	listed  []string
	actions []Action
}

type sourceState struct {
	isConnected bool
	// isPending says that the source has not answered its last question yet.
	isPending bool
	askedAt   time.Time
	// hasFailed says that the source's last completed question has failed.
	hasFailed bool
	// dissents says that the source's last answer disagreed with what the view has adopted.
	dissents bool
	// namedAt and firstNamedAt are when a trusted source last and first named this one.
	namedAt, firstNamedAt time.Time
}

func (state sourceState) isSuspect() bool { return state.hasFailed || state.dissents }

func newSources(listed []string) *sources {
	s := &sources{states: map[string]*sourceState{}}
	for _, source := range listed {
		if !s.contains(source) {
			s.states[source] = &sourceState{}
			s.listed = append(s.listed, source)
		}
	}
	return s
}

// state returns the state of a source. For an unknown or forgotten source, it returns a throwaway value.
func (s *sources) state(source string) *sourceState {
	if state := s.states[source]; state != nil {
		return state
	}
	return &sourceState{}
}

func (s *sources) contains(source string) bool    { return s.states[source] != nil }
func (s *sources) isListed(source string) bool    { return slices.Contains(s.listed, source) }
func (s *sources) isConnected(source string) bool { return s.state(source).isConnected }
func (s *sources) isPending(source string) bool   { return s.state(source).isPending }
func (s *sources) hasFailed(source string) bool   { return s.state(source).hasFailed }
func (s *sources) countLearned() int              { return len(s.states) - len(s.listed) }

// isMostOfListed reports whether number is more than half of the sources that the user has listed.
func (s *sources) isMostOfListed(number int) bool { return number > len(s.listed)/2 }

func (s *sources) wasAskedWithin(now time.Time, source string, span time.Duration) bool {
	askedAt := s.state(source).askedAt
	return !askedAt.IsZero() && now.Sub(askedAt) < span
}

// all returns the sources in no particular order.
func (s *sources) all() []string { return slices.Collect(maps.Keys(s.states)) }

func (s *sources) isAnyPending() bool  { return slices.ContainsFunc(s.all(), s.isPending) }
func (s *sources) haveAllFailed() bool { return every(s.all(), s.hasFailed) }

// awaited returns the sources whose pending answer is worth waiting for. It leaves out those whose last question has
// failed, since they probably hang.
func (s *sources) awaited() []string {
	return filter(s.all(), func(source string) bool { return s.isPending(source) && !s.hasFailed(source) })
}

// inOrder returns all sources in the order in which to ask them. Those that have failed or disagreed come last. Within
// each part, connected sources come first, and then those that were asked longest ago, so that all are asked in time.
func (s *sources) inOrder() []string {
	position := func(source string) int {
		if i := slices.Index(s.listed, source); i >= 0 {
			return i
		}
		return len(s.listed)
	}
	return slices.SortedFunc(maps.Keys(s.states), func(a, b string) int {
		ofA, ofB := s.states[a], s.states[b]
		return cmp.Or(
			cmp.Compare(oneIf(ofA.isSuspect()), oneIf(ofB.isSuspect())),
			cmp.Compare(oneIf(!ofA.isConnected), oneIf(!ofB.isConnected)),
			ofA.askedAt.Compare(ofB.askedAt),
			cmp.Compare(position(a), position(b)),
			compareAddresses(a, b),
		)
	})
}

// youngestFirst returns all sources, beginning with the healthy ones that other sources have named most recently. Those
// are likeliest to be alive and to stay. During a rolling replacement, an idle client would otherwise spend its few
// requests on servers that are gone.
func (s *sources) youngestFirst() []string {
	ordered := s.inOrder()
	sound := count(ordered, func(source string) bool { return !s.states[source].isSuspect() })
	slices.SortStableFunc(ordered[:sound], func(a, b string) int {
		ofA, ofB := s.states[a], s.states[b]
		return cmp.Or(ofB.namedAt.Compare(ofA.namedAt), ofB.firstNamedAt.Compare(ofA.firstNamedAt))
	})
	return ordered
}

// nextToConnect returns the source to which an idle client should open a spare connection, in case its connected
// sources go away. It returns "" if none is needed or available.
func (s *sources) nextToConnect(now time.Time) string {
	if count(s.all(), s.isConnected) >= idleConnections {
		return ""
	}
	for _, source := range s.youngestFirst() {
		isPaused := s.states[source].isSuspect() && s.wasAskedWithin(now, source, suspectPause)
		if !s.isConnected(source) && !isPaused {
			return source
		}
	}
	return ""
}

// learn records that a trusted source has named these servers.
func (s *sources) learn(now time.Time, servers ...string) {
	for _, server := range servers {
		if !s.contains(server) {
			s.states[server] = &sourceState{firstNamedAt: now}
		}
		s.states[server].namedAt = now
	}
}

// forgetUnnamed forgets the servers that trusted sources have stopped naming.
func (s *sources) forgetUnnamed(now time.Time) { s.forgetNamedBefore(now.Add(-forgetAfter)) }

func (s *sources) forgetNamedBefore(limit time.Time) {
	for source, state := range s.states {
		if state.namedAt.Before(limit) {
			s.forget(source)
		}
	}
}

// forget disconnects from a discovered source, and removes it. It leaves the sources that the user has listed alone.
func (s *sources) forget(source string) {
	if !s.isListed(source) {
		s.close(source)
		delete(s.states, source)
	}
}

// ask puts a question to a source. It does nothing if the source has yet to answer the last question.
func (s *sources) ask(now time.Time, source string, question Question) {
	s.send(now, Ask{Source: source, Question: question})
}

// askUrgently is like ask, for use while requests wait for the answer. If the connection has been unused and is slow to
// answer, the question is also sent over a new one. A firewall may have dropped the old connection, and the requests
// would time out before the question does.
func (s *sources) askUrgently(now time.Time, source string, question Question) {
	ask := Ask{Source: source, Question: question}
	if !s.wasAskedWithin(now, source, idleAfter) {
		ask.ReconnectAfter = headStart
	}
	s.send(now, ask)
}

func (s *sources) send(now time.Time, ask Ask) {
	state := s.states[ask.Source]
	if state == nil || state.isPending {
		return
	}
	state.isPending = true
	state.askedAt = now
	s.actions = append(s.actions, ask)
}

func (s *sources) close(source string) {
	state := s.state(source)
	if state.isConnected || state.isPending {
		state.isConnected = false
		state.isPending = false
		s.actions = append(s.actions, Close{Source: source})
	}
}

// closePending drops the unanswered questions, so that their sources can be asked anew.
func (s *sources) closePending() {
	for _, source := range filter(s.inOrder(), s.isPending) {
		s.close(source)
	}
}

// closeSurplus keeps the connections to the best sources only.
func (s *sources) closeSurplus() {
	resting := filter(s.inOrder(), func(source string) bool { return s.isConnected(source) && !s.isPending(source) })
	for _, source := range resting[min(panel, len(resting)):] {
		s.close(source)
	}
}

func (s *sources) recordAnswer(source string) {
	state := s.state(source)
	state.isPending = false
	state.isConnected = true
	state.hasFailed = false
}

func (s *sources) recordFailure(source string) {
	state := s.state(source)
	state.isPending = false
	state.isConnected = false
	state.hasFailed = true
}

func (s *sources) recordClosed(source string) { s.state(source).isConnected = false }

func (s *sources) takeActions() []Action {
	actions := s.actions
	s.actions = nil
	return actions
}

// compareAddresses orders by host, and then by the number of the port.
func compareAddresses(a, b string) int {
	hostA, portA, _ := net.SplitHostPort(a)
	hostB, portB, _ := net.SplitHostPort(b)
	return cmp.Or(cmp.Compare(hostA, hostB), cmp.Compare(len(portA), len(portB)), cmp.Compare(a, b))
}

const (
	// idleConnections is how many sentinels or cluster nodes an idle client keeps connected. With one to spare, it can
	// lose a connection and still ask its next question without logging in first.
	idleConnections = 2
	// suspectPause is how long an idle client avoids a source that has failed or disagreed, so as not to waste its few
	// requests.
	suspectPause = time.Minute
)
