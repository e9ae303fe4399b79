// Package topology decides which sentinels or cluster nodes to ask for the primaries, whom to
// believe, and when to ask again. It has no I/O and no clock: a driver passes events and the time to
// a [View], and carries out the actions that it returns.
//
// The Rust client has the same rules. Both run the cases in testing/topology, so change them together.
package topology

import (
	"time"

	"example.com/tenure/internal/invariant"
)

// View is a client's knowledge of its primaries. It decides when to refresh that in a round of questions to its
// sources, the sentinels or cluster nodes. Its rules decide whom a round asks, and whom to believe.
//
// While the client holds a lock, waits for one or sends requests, a round begins at a fixed interval, and soon after
// each failure. An idle client begins no rounds. It sends one request every ten seconds, to learn of new sources before
// the old ones are gone. So it may miss a failover, after which the old primary still takes writes. Its next requests
// therefore wait for a round.
//
// A View is not safe for concurrent use.
type View struct {
	rules   rules
	sources *sources

	lastRequest time.Time
	// lastRound is when the last round ended. The zero time lets the next round start at once.
	lastRound time.Time
	// wanted says why the next round should begin before its time.
	wanted reason
	// holdUntil is the latest time until which requests wait for a round to confirm the known primaries. It is zero if
	// requests do not wait.
	holdUntil time.Time
	latest    *SlotMap

	// nextIdleTurn is when an idle client may send its next request. It is zero unless the client is idle.
	nextIdleTurn time.Time
	// hasJustConnected says that the idle client has spent its last request on opening a connection.
	hasJustConnected bool
}

// OfCluster returns the view of the cluster with these seeds.
func OfCluster(now time.Time, seeds []string) *View {
	return newView(now, &clusterRules{lastContact: now, ids: knownIDs{}}, seeds)
}

// OfSentinels returns the view of the group with these sentinels.
func OfSentinels(now time.Time, listed []string) *View {
	return newView(now, &sentinelRules{ids: knownIDs{}, members: map[string]*member{}}, listed)
}

func newView(now time.Time, rules rules, listed []string) *View {
	return &View{rules: rules, sources: newSources(listed), lastRequest: now, wanted: confirmation}
}

// Latest returns the primaries that the view has adopted, or nil until it has found any.
func (v *View) Latest() *SlotMap { return v.latest }

// NoteRequest records that the client sends a request. It reports whether that has woken an idle view, which the driver
// must then advance.
func (v *View) NoteRequest(now time.Time) bool {
	if invariant.IsChecked {
		defer v.checkState()
	}
	v.lastRequest = now
	if !v.hasSlept(now) {
		return false
	}
	v.wake(now)
	return true
}

// HoldsRequests reports whether requests must wait for the next report.
func (v *View) HoldsRequests() bool { return !v.holdUntil.IsZero() }

// Refresh notes that a request has failed or was redirected.
func (v *View) Refresh() {
	// If requests are already waiting for a round, that round will be recent enough, so ask for no further one.
	if !v.HoldsRequests() {
		v.wanted = max(v.wanted, afterFailure)
	}
}

// ExpectsNews reports whether a refresh of the primaries is wanted or under way. When sentinels only confirm the known
// primary, the view makes no report, so this is the only way to tell that the refresh is over.
func (v *View) ExpectsNews() bool {
	return v.wanted != noReason || v.rules.isInRound() || len(v.sources.awaited()) > 0
}

// RequiredProof returns what the server at this address must show before the client uses it.
func (v *View) RequiredProof(address string) Proof { return v.rules.requiredProof(address, v.sources) }

// Handle records an event of a source. The driver must then advance the view.
func (v *View) Handle(now time.Time, source string, event Event) {
	if invariant.IsChecked {
		defer v.checkState()
	}
	switch event := event.(type) {
	case Failure:
		v.sources.recordFailure(source)
		v.rules.handleFailure(source, event)
	case Closed:
		v.sources.recordClosed(source)
		// A closed connection may mean that the servers are being replaced, and all could be gone by the next regular
		// round. So start a round now, unless this source was just asked: a source that hangs up after each answer
		// would cause endless rounds.
		if !v.sources.wasAskedWithin(now, source, minInterval) {
			v.wanted = max(v.wanted, routine)
		}
	case Switched:
		if v.isIdle() {
			v.wakeInAftermath(now)
		} else {
			v.rules.handleSwitch(now, source, v.sources)
		}
	default:
		v.sources.recordAnswer(source)
		v.rules.handleReply(now, source, event, v.sources)
	}
}

// Advance does what is due, and returns the actions that the driver must carry out. isInUse says that the client holds
// a lease or waits for one.
func (v *View) Advance(now time.Time, isInUse bool) (actions []Action) {
	if invariant.IsChecked {
		before := *v
		defer func() { v.checkAdvance(before, now, actions) }()
	}
	if v.isIdle() && v.rules.wantsRound() {
		v.wakeInAftermath(now)
	}
	if !v.rules.isInRound() {
		v.beginRoundIfDue(now, isInUse)
	}
	v.askWhileIdle(now)
	report, hasReport := v.judge(now)
	actions = v.sources.takeActions()
	if hasReport {
		actions = append(actions, report)
	}
	return actions
}

// NextDeadline returns when the driver must advance the view if no event comes first. It is zero if
// only an event can change anything.
func (v *View) NextDeadline() time.Time {
	switch {
	case v.isIdle():
		return earliest(v.nextIdleTurn, v.holdUntil)
	case v.rules.isInRound():
		return earliest(v.rules.deadline(v.sources), v.holdUntil)
	default:
		return earliest(v.nextRound(), v.holdUntil)
	}
}

// wake has a round begin at once, and holds requests back until it ends.
func (v *View) wake(now time.Time) {
	v.nextIdleTurn = time.Time{}
	v.lastRound = time.Time{}
	v.wanted = confirmation
	v.sources.closePending()
	if v.latest == nil {
		return
	}
	v.holdUntil = now.Add(maxHold)
	if v.sources.haveAllFailed() {
		v.holdUntil = now.Add(headStart)
	}
}

func (v *View) wakeInAftermath(now time.Time) {
	if now.Sub(v.lastRequest) < Aftermath {
		v.wake(now)
	}
}

func (v *View) isIdle() bool { return !v.nextIdleTurn.IsZero() }

func (v *View) hasSlept(now time.Time) bool {
	if v.isIdle() {
		return true
	}
	if v.rules.isInRound() || v.lastRound.IsZero() {
		return false
	}
	// A long overdue round means that this process was frozen, and may have missed a failover. Check that here, since a
	// request may come before the overdue timer fires.
	return now.Sub(v.lastRound) > v.rules.interval()+idleAfter
}

func (v *View) nextRound() time.Time {
	if v.lastRound.IsZero() {
		return v.lastRequest
	}
	if v.wanted != noReason || v.rules.wantsRound() {
		return v.lastRound.Add(minInterval)
	}
	return v.lastRound.Add(v.rules.interval())
}

func (v *View) beginRoundIfDue(now time.Time, isInUse bool) {
	if v.isIdle() || now.Before(v.nextRound()) {
		return
	}
	if !v.lastRound.IsZero() && !isInUse && now.Sub(v.lastRequest) >= idleAfter {
		v.nextIdleTurn = v.lastRound.Add(max(v.rules.interval(), idleInterval))
		v.hasJustConnected = false
		return
	}
	why := max(v.wanted, routine)
	if v.latest == nil {
		why = confirmation
	}
	v.wanted = noReason
	v.lastRound = now
	v.rules.beginRound(now, why, v.sources)
}

// askWhileIdle sends an idle client's one request per interval, if that is due. Opening a connection uses up that
// request, so the question follows in the next interval.
func (v *View) askWhileIdle(now time.Time) {
	if !v.isIdle() || now.Before(v.nextIdleTurn) {
		return
	}
	connected := filter(v.sources.inOrder(), v.sources.isConnected)
	var toConnect string
	if len(connected) == 0 {
		toConnect = v.sources.youngestFirst()[0]
	} else if !v.hasJustConnected {
		toConnect = v.sources.nextToConnect(now)
	}
	if toConnect != "" {
		v.sources.ask(now, toConnect, AskHello)
	} else {
		v.sources.ask(now, connected[0], v.rules.idleQuestion())
	}
	v.nextIdleTurn = now.Add(max(v.rules.interval(), idleInterval))
	v.hasJustConnected = toConnect != ""
}

// judge advances the rules, and returns the report for the client, if there is one. If requests have waited and no new
// primaries were found, it reports the known ones: a primary may well work while its sentinels or peers do not.
func (v *View) judge(now time.Time) (Report, bool) {
	if v.rules.isInRound() {
		v.lastRound = now
	}
	verdict, hasVerdict := v.rules.advance(now, v.sources)
	wasHolding := v.HoldsRequests()
	if !hasVerdict && (!wasHolding || now.Before(v.holdUntil)) {
		return Report{}, false
	}
	v.holdUntil = time.Time{}
	switch {
	case verdict.Found != nil:
		v.latest = verdict.Found
		// A slow answer may arrive after the client has become idle. Leave the idle state, so that the requests caused
		// by the change of primaries need not wait for another round.
		v.nextIdleTurn = time.Time{}
		v.lastRound = now
		return verdict, true
	case wasHolding:
		return Report{Found: v.latest}, true
	default:
		return verdict, verdict.Err != nil
	}
}

const (
	// idleInterval is the time between two requests of an idle client.
	idleInterval = 10 * time.Second
	// idleAfter is how long after its last request a client without a lease or a waiter becomes idle.
	idleAfter = time.Second
	// Aftermath is how long after its last request an idle client still reacts to news of a failover. The new primary
	// may lack the client's last releases, and the client keeps those for the same time in order to resend them.
	Aftermath = time.Minute
	// minInterval is the least time between two rounds, however many requests fail.
	minInterval = 100 * time.Millisecond
	// maxHold is how long requests wait for a round while no source answers.
	maxHold = time.Second
)

const (
	// A round that waits for agreement ends before its requests stop waiting.
	_ = uint64(maxHold - agreementTimeout - 1)
	// A client is idle for part of the time in which it reacts to news.
	_ = uint64(Aftermath - idleAfter - 1)
)
