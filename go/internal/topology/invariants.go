package topology

import (
	"time"

	"example.com/tenure/internal/invariant"
)

// checkState checks what holds after any transition.
func (v *View) checkState() {
	invariant.Check(every(v.sources.listed, v.sources.contains), "a listed source is never forgotten")
	invariant.Check(!v.isIdle() || !v.rules.isInRound(), "an idle client has no round")
	if v.HoldsRequests() {
		deadline := v.NextDeadline()
		invariant.Check(v.latest != nil, "requests are held only to confirm known primaries")
		invariant.Check(!deadline.IsZero() && !deadline.After(v.holdUntil), "a deadline ends each hold of requests")
	}
	switch rules := v.rules.(type) {
	case *clusterRules:
		invariant.Check(rules.adopted == v.latest, "what is adopted is reported")
	case *sentinelRules:
		invariant.Check((rules.adopted == nil) == (v.latest == nil), "what is adopted is reported")
		for _, m := range rules.members {
			invariant.Check(!m.isTrusted || rules.adopted != nil, "no sentinel is trusted before a primary is adopted")
		}
	}
}

// checkAdvance checks what holds once all that was due is done. before is a shallow copy, so its rules and sources
// must not be read.
func (v *View) checkAdvance(before View, now time.Time, actions []Action) {
	v.checkState()
	invariant.Check(!v.rules.isInRound() || v.sources.isAnyPending(), "a round lasts only while an answer is pending")
	invariant.Check(!v.HoldsRequests() || now.Before(v.holdUntil), "no request is held past its limit")
	var found *SlotMap
	for _, action := range actions {
		if report, isReport := action.(Report); isReport {
			found = report.Found
		}
	}
	if v.latest != before.latest || before.HoldsRequests() && !v.HoldsRequests() {
		invariant.Check(found != nil && found == v.latest, "new primaries and the end of a hold are reported")
	}
}
