package tenure

// The rules of the plans with a loop, beside those of all plans. The methods that do not lock r.mu need it.

import (
	"cmp"
	"context"
	"slices"
	"strings"
	"time"

	"example.com/tenure/internal/wire"
)

const (
	// loopLogLimit is how late a loop may log a missed time: 10 s that an outage must last or that a warning may be held
	// back, and the time limits of the requests before and after those.
	loopLogLimit = 25 * time.Second
	// loopStartup is how much later than it did a loop may think that it has begun. It reckons back from its first
	// answer, and does not know how long that request took to arrive.
	loopStartup = 2 * maxLimit
	// minOutageGap is the shortest time between two outages in which a client is sure to connect and renew its lease.
	minOutageGap = time.Second
)

// loopFacts is what the loops and their faults have done so far.
type loopFacts struct {
	loopRuns []*loopRun
	lines    []loggedLine
	struck   []struckFault
	// startedUntil has the scheduled times whose start was recorded, and when that was withdrawn, or else notYet.
	startedUntil map[time.Duration]time.Duration
}

type loopRun struct {
	client    *planClient
	scheduled time.Duration
	// work lasts until the work returns, and lease until the result is recorded or given up.
	work, lease timeSpan
	// hasSucceeded says that the work has succeeded under its lease.
	hasSucceeded bool
}

type loggedLine struct {
	client  *planClient
	at      time.Duration
	message string
	fields  map[string]string
}

type struckFault struct {
	plannedFault
	timeSpan
}

func (s timeSpan) overlaps(other timeSpan) bool { return s.begin <= other.end && other.begin <= s.end }

// cutsOff reports whether the fault keeps a client from writing.
func (f struckFault) cutsOff(c *planClient) bool {
	return f.Kind == "no writes" || f.Kind == "full memory" || f.Kind != "stalled log" && f.hits(c.index, 0)
}

// observeRecord notes what a script has made of the job's record.
func (r *planRun) observeRecord() {
	stored := append(r.servers[0].do("get", r.Loop.recordKey()), "")
	record := wire.ParseRecord(stored[0])
	if record == nil {
		return
	}
	r.tell("    the record is %v", record)
	scheduled := must(r.Loop.period(0).rules()).Scheduled(record.Period).Sub(planEpoch)
	if record.Attempt > 0 {
		r.startedUntil[scheduled] = notYet
	} else if r.startedUntil[scheduled] == notYet {
		r.startedUntil[scheduled] = r.now()
	}
}

// beginLoopRun checks that the work may begin, and returns what the plan has for it.
func (r *planRun) beginLoopRun(v *visit, run *JobRun) (*loopRun, plannedWork) {
	r.mu.Lock()
	defer r.mu.Unlock()
	span := timeSpan{r.now(), notYet}
	started := &loopRun{client: v.client, scheduled: run.Scheduled.Sub(planEpoch), work: span, lease: span}
	context.AfterFunc(run.guard.Context(), func() { r.locked(func() { started.lease.end = r.now() }) })
	for _, earlier := range r.loopRuns {
		if earlier.scheduled == started.scheduled && earlier.hasSucceeded {
			r.checkRepeat(earlier)
		}
	}
	var work plannedWork
	if count := len(r.loopRuns); count < len(r.Loop.Runs) {
		work = r.Loop.Runs[count]
	}
	r.loopRuns = append(r.loopRuns, started)
	return started, work
}

// checkRepeat checks that there is a reason for which work that has succeeded runs again.
func (r *planRun) checkRepeat(earlier *loopRun) {
	c := earlier.client
	if c.isClosed && !c.hasStopped {
		return
	}
	lease := r.Options[0].TTL
	outage := r.longestOutage(c, timeSpan{earlier.work.end - lease, r.now()})
	r.require(outage+c.recoveryTime() >= lease/2, ruleOfResults,
		"%v has succeeded at %v, and its longest outage was %v", c, earlier.work.end, outage)
}

// longestOutage returns the length of a client's longest outage that touches the span.
func (r *planRun) longestOutage(c *planClient, span timeSpan) (longest time.Duration) {
	outage := timeSpan{longAgo, longAgo}
	for _, f := range r.struck {
		if !f.cutsOff(c) {
			continue
		}
		if f.begin > outage.end+minOutageGap {
			outage.begin = f.begin
		}
		outage.end = max(outage.end, f.end)
		if outage.overlaps(span) {
			longest = max(longest, outage.end-outage.begin)
		}
	}
	return longest
}

// checkLoops checks each scheduled time for each loop that has waited for it, once all clients are closed.
func (r *planRun) checkLoops() {
	for _, v := range r.visits {
		if v.Kind != "loop" {
			continue
		}
		length := r.Loop.Period
		for scheduled := (v.began + loopStartup).Truncate(length) + length; scheduled+length < r.endOfLoop(v); scheduled += length {
			// A start that is withdrawn as the period ends has looked like a run to the other instances.
			until, wasStarted := r.startedUntil[scheduled]
			if period := (timeSpan{scheduled, scheduled + length}); !wasStarted || until < period.end-100*ms {
				r.checkMissedRun(v, period)
				r.checkCause(v, period)
			}
		}
	}
	if r.isCalm() && len(r.lines) > 0 {
		r.require(false, ruleOfSilence, "%v has logged %q", r.lines[0].client, r.lines[0].message)
	}
}

// endOfLoop returns when a loop was told to stop, or its client was closed.
func (r *planRun) endOfLoop(v *visit) time.Duration {
	return min(v.began+v.Timeout, v.leftAt, cmp.Or(v.client.CloseAt, notYet))
}

// checkMissedRun checks that there is a reason for which a loop has not begun a run in a period without a start.
func (r *planRun) checkMissedRun(v *visit, period timeSpan) {
	r.require(!r.isCalm(), ruleOfStarts, "nothing has disturbed %v at %v", v.client, period.begin)
	// Each other instance may keep the lock for a TTL without a run, if it is cut off after its grant or its work.
	chance := timeSpan{period.end - max(5*r.Options[0].TTL, 30*time.Second), period.end}
	wasCutOff := slices.ContainsFunc(r.struck, func(f struckFault) bool { return f.cutsOff(v.client) && f.overlaps(chance) })
	wasWorking := slices.ContainsFunc(r.loopRuns, func(run *loopRun) bool { return run.work.overlaps(chance) })
	hadOutsider := slices.ContainsFunc(r.visits, func(other *visit) bool {
		return other.Kind != "loop" && chance.overlaps(timeSpan{other.began, other.leftAt})
	})
	r.require(chance.begin < period.begin || wasCutOff || wasWorking || hadOutsider, ruleOfStarts,
		"the time %v has none, although %v could write from %v on", period.begin, v.client, chance.begin)
}

// checkCause checks that a loop has logged why a period had no start, if it has waited through that.
func (r *planRun) checkCause(v *visit, period timeSpan) {
	due := timeSpan{period.begin, period.end + loopLogLimit}
	for _, run := range r.loopRuns {
		busy := timeSpan{run.work.begin, max(run.work.end, run.lease.end)}
		if run.client == v.client && busy.overlaps(period) {
			return
		}
		// A warning that was held back waits for the end of a run.
		if run.client == v.client && busy.overlaps(due) {
			due.end += busy.end - busy.begin
		}
	}
	wasStalled := slices.ContainsFunc(r.struck, func(f struckFault) bool {
		return f.Kind == "stalled log" && f.hits(v.Client, 0) && f.overlaps(due)
	})
	if wasStalled || r.endOfLoop(v) <= due.end {
		return
	}
	hasLogged := slices.ContainsFunc(r.lines, func(line loggedLine) bool {
		return line.client == v.client && due.overlaps(timeSpan{line.at, line.at}) && line.explains(period.begin)
	})
	r.require(hasLogged, ruleOfCauses, "%v has logged none for the time %v by %v", v.client, period.begin, due.end)
}

// explains reports whether the line is an error of the lock, or a warning that covers the scheduled time.
func (l loggedLine) explains(scheduled time.Duration) bool {
	if !strings.HasPrefix(l.message, "tenure: a scheduled time") {
		return l.message == "tenure: the job cannot begin"
	}
	timeOf := func(field string) time.Duration {
		return must(time.Parse(time.RFC3339, l.fields[field])).Sub(planEpoch)
	}
	return timeOf("first") <= scheduled && scheduled <= timeOf("last")
}

// isCalm reports whether the plan has only loops that are stopped in order, and work that succeeds in good time.
func (r *planRun) isCalm() bool {
	hasTrouble := func(work plannedWork) bool { return work.Fails != "" || work.Takes > r.Loop.Period/4 }
	return len(r.struck) == 0 && !r.Loop.HadOtherSchedule && !slices.ContainsFunc(r.Loop.Runs, hasTrouble) &&
		!slices.ContainsFunc(r.Calls, func(call plannedCall) bool { return call.Kind != "loop" }) &&
		!slices.ContainsFunc(r.Clients, func(c plannedClient) bool { return c.CloseAt > 0 })
}

// The rules, with the numbers of their promises.
const (
	ruleOfResults = "15.28 work that has succeeded is not repeated after a short outage"
	ruleOfStarts  = "15.29 a scheduled time gets a start"
	ruleOfCauses  = "15.30 a loop logs why a time had no run"
	ruleOfSilence = "15.30 a loop without trouble logs nothing"
)
