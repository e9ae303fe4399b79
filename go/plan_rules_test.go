//go:build unix

package tenure

// The rules of the plans. Each has the number of its promise in docs/contributing/promises.md, and applies under that
// promise's conditions. The functions named check need r.mu.

import (
	"errors"
	"maps"
	"slices"
	"strconv"
	"time"

	"example.com/tenure/internal/clock"
	"example.com/tenure/internal/wire"
)

// settlingTime is how long a client may take to recover after a fault, and to tidy up after a call. It covers a
// request's time limit, a health check and the pause before a repetition, or the longest pause between two polls.
const settlingTime = 6 * time.Second

// require records a breach of the rule unless the condition holds.
func (r *planRun) require(holds bool, rule, format string, args ...any) {
	if !holds && r.broken == "" {
		r.tell("BREACH of %q: "+format, append([]any{rule}, args...)...)
		r.broken = rule
	}
}

// isIntact reports whether no fault has taken keys since a call began, which is a condition of most promises.
func (r *planRun) isIntact(v *visit) bool { return v.began > r.lostKeysAt }

// excludes reports whether a call's lease is promised to exclude others. A quorum also promises that after lost data.
func (r *planRun) excludes(v *visit) bool { return r.isIntact(v) || r.Setup == "quorum" }

// check runs before and after each script, and when work begins or ends.
func (r *planRun) check() {
	r.recordUse()
	r.claims = slices.DeleteFunc(r.claims, (*claim).hasEnded)
	for _, c := range r.claims {
		r.checkLease(c)
	}
	if r.now() > r.troubledUntil()+settlingTime {
		r.checkProgress()
		r.checkLeftovers()
	}
}

// checkLease checks that a valid lease would end in time if no request were answered from now on.
func (r *planRun) checkLease(c *claim) {
	c.guard.mu.Lock()
	trustedUntil := time.Duration(c.guard.trustedUntil-clock.Now()) + r.now()
	c.guard.mu.Unlock()
	options := r.optionsOf(c.plannedCall)
	// Each lease leaves 50 ms for late timers, and 1 % of its TTL for the drift of clocks.
	needed := max(r.now(), trustedUntil+50*ms+min(options.TTL, trustedUntil-r.now())/100)
	votes := 0
	for _, s := range r.servers {
		locks := &s.locks
		if r.Setup == "replicas" && s.replica != nil {
			locks = s.replica
		}
		if min(locks[c.key].holders[c.guard.storedToken], s.locks[c.key].holders[c.guard.storedToken]) >= needed {
			votes++
		}
	}
	r.require(votes > r.Servers/2 || !r.isIntact(c.visit), "15.2 the key outlasts the lease",
		"%s is trusted until %v, and %d servers or their replicas keep it until %v", c.guard.storedToken, trustedUntil, votes, needed)
	r.require(options.MaxHold == 0 || r.now() <= c.got+options.MaxHold, "15.3 MaxHold", "%s is still valid", c.guard.storedToken)
}

// checkGrant checks a new lease against the other and the earlier ones.
func (r *planRun) checkGrant(c *claim) {
	if !r.excludes(c.visit) {
		return
	}
	slots := c.guard.Slots()
	for _, other := range r.claims {
		if other.key == c.key && !other.hasEnded() && r.excludes(other.visit) {
			r.require(c.Permits != 0 && other.Permits != 0, "15.1 a holder excludes all others", "%s holds too", other.guard.storedToken)
			slots = append(slots, other.guard.Slots()...)
		}
	}
	slices.Sort(slots)
	r.require(len(slices.Compact(slices.Clone(slots))) == len(slots) && (c.Permits <= 0 || len(slots) <= permitLimit),
		"15.9 permits keep their limit", "the slots in use are %v", slots)
	if c.Kind == "resumed" {
		return
	}

	facts := &r.keys[c.key]
	token := c.guard.FencingToken()
	last := facts.lastWritersToken
	if c.Permits == 0 {
		last = facts.lastToken
		facts.lastWritersToken = token
	}
	facts.lastToken = max(facts.lastToken, token)
	r.require(token > last, "15.4 fencing tokens grow", "%d follows %d", token, last)
	if len(r.troubles) == 0 {
		r.require(c.got >= facts.keptUntil, "15.3 MinHold", "the lock is kept until %v", facts.keptUntil)
		r.checkOrder(c)
	}
}

// checkOrder checks the order of callers without a timeout, which holds even under overload (4.11). It is not promised on
// a quorum, or beside a MinHold.
func (r *planRun) checkOrder(c *claim) {
	isQueued := func(v *visit) bool { return v.Timeout == 0 && (v.Kind == "acquire" || v.Kind == "run") }
	hasMinHold := slices.ContainsFunc(r.Options, func(options Options) bool { return options.MinHold > 0 })
	if r.Setup == "quorum" || hasMinHold || !isQueued(c.visit) {
		return
	}
	for _, other := range r.visits {
		// A waiter may have to connect and subscribe before it has its place.
		joinedAt := other.began + 10*ms + 30*other.client.Latency
		isAhead := isQueued(other) && other.isWaiting && !other.client.isClosed && other.Key == c.key && joinedAt < c.began
		r.require(!isAhead || c.Permits != 0 && other.Permits != 0, "15.4 arrival order",
			"a call from %v has overtaken one of %v from %v", c.began, other.client, other.began)
	}
}

// checkLoss checks why a lease has ended during its work.
func (r *planRun) checkLoss(c *claim) {
	options := r.optionsOf(c.plannedCall)
	if options.ManualRenewal || options.MaxHold > 0 || c.client.isClosed || !r.isIntact(c.visit) {
		return
	}
	outage := r.outageSince(r.now() - options.TTL - time.Second)
	// After an outage, a renewal ends its pause, connects and logs in.
	recovery := 100*ms + 20*c.client.Latency
	r.require(len(r.troubles) > 0 && outage+recovery >= options.TTL/2, "15.3 a short outage loses no lease",
		"after an outage of %v: %v", outage, c.guard.Err())
}

// checkProgress checks that no call waits at a free lock.
func (r *planRun) checkProgress() {
	// A quorum's server without its data has no vote for some time.
	if r.Setup == "quorum" && r.hasLostData {
		return
	}
	for _, v := range r.visits {
		idleSince := v.began
		for key, facts := range r.keys {
			if v.wants(key) {
				idleSince = max(idleSince, facts.heldAt)
			}
		}
		r.require(!v.isWaiting || r.now() < idleSince+settlingTime, "15.5 a waiter gets a free lock",
			"%v has waited in vain since %v", v.client, idleSince)
	}
}

// checkLeftovers looks for a key or a queue entry of a client that has no call there.
func (r *planRun) checkLeftovers() {
	if r.mayHaveOrphans {
		return
	}
	for _, s := range r.servers {
		for key, lock := range s.locks {
			tokens := slices.DeleteFunc(slices.Collect(maps.Keys(lock.holders)), func(token string) bool { return lock.holders[token] <= r.now() })
			for _, token := range append(tokens, lock.waiters...) {
				r.require(!r.isAbandoned(key, token), "15.5 a call that has ended leaves nothing", "server %d has %s", s.index, token)
			}
		}
	}
}

func (r *planRun) isAbandoned(key int, token string) bool {
	label := wire.LabelOf(token)
	owner := slices.IndexFunc(r.clients, func(c *planClient) bool { return c.String() == label })
	isUser := func(v *visit) bool { return v.Client == owner && v.wants(key) && v.leftAt > r.now()-settlingTime }
	return owner >= 0 && !slices.ContainsFunc(r.visits, isUser)
}

// judge checks the result of an operation, and reports whether that is a success.
func (r *planRun) judge(v *visit, operation string, err error) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.tell("%v: %s returns %v", v.client, operation, err)
	v.isWaiting = false
	if err == nil || errors.As(err, new(*BatchError)) {
		return err == nil
	}
	kinds := slices.DeleteFunc([]error{ErrBusy, ErrUnavailable, ErrLost, ErrInvalid, ErrClosed}, func(kind error) bool { return !errors.Is(err, kind) })
	isTrue := len(kinds) == 1 && kinds[0] != ErrInvalid && (kinds[0] != ErrClosed || v.client.isClosed)
	r.require(isTrue, "15.6 an error has one true kind", "it matches %q", kinds)
	r.recordUse()
	wasTaken := false
	for key, facts := range r.keys {
		// At a deadline, "held by another" may be 2 s old (4.8).
		wasTaken = wasTaken || v.wants(key) && facts.wantedAt >= v.began-2*time.Second
	}
	r.require(wasTaken || !errors.Is(err, ErrBusy), "15.6 only a taken lock is busy", "nobody has held or wanted it")
	return false
}

// judgeRelease checks that a release which has succeeded has freed its locks.
func (r *planRun) judgeRelease(v *visit, err error, guards ...*Guard) {
	if !r.judge(v, "Release", err) {
		return
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, guard := range guards {
		key := slices.Index(planKeys[:], guard.lock.key)
		keepers := slices.DeleteFunc(slices.Clone(r.servers), func(s *planServer) bool { return s.locks[key].holders[guard.storedToken] <= r.now() })
		r.require(len(keepers) <= r.Servers/2 || r.mayHaveOrphans, "15.6 a released lock is free", "%s is still there", guard.storedToken)
	}
}

// settle records what a caller was told about its order, unless the outcome is unknown.
func (r *planRun) settle(v *visit, order string, err error) {
	if r.Setup != "quorum" && (err == nil || errors.Is(err, ErrRefused) || errors.Is(err, ErrBusy)) {
		r.locked(func() { r.keys[v.Key].isStored[order] = err == nil })
	}
}

// startJob checks that a job's work may begin.
func (r *planRun) startJob(v *visit, scheduled time.Time) *jobStart {
	r.mu.Lock()
	defer r.mu.Unlock()
	start := &jobStart{key: v.Key, scheduled: scheduled.Sub(planEpoch)}
	r.tell("%v starts the job of %v", v.client, start.scheduled)
	earlier := slices.DeleteFunc(slices.Clone(r.jobs), func(other *jobStart) bool { return other.key != v.Key || other.scheduled != start.scheduled })
	isDone := slices.ContainsFunc(earlier, func(other *jobStart) bool { return other.isRecorded })
	r.require(len(earlier) <= r.Retries && !isDone || r.hasLostData, "15.26 a job runs once, and then only for its retries",
		"it has run %d times before", len(earlier))
	r.jobs = append(r.jobs, start)
	return start
}

// endJob checks the outcome of Once. started is nil if the work has not run.
func (r *planRun) endJob(v *visit, started *jobStart, outcome JobOutcome, err error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if started != nil {
		started.isRecorded = err == nil
	}
	isCurrent := func(run *jobStart) bool { return run.key == v.Key && run.scheduled+jobPeriod/2 >= v.began }
	hasSucceeded := slices.ContainsFunc(r.jobs, func(run *jobStart) bool { return isCurrent(run) && run.hasSucceeded })
	// After a fault, a start may count although its work has not begun.
	mayHaveFailed := slices.ContainsFunc(r.jobs, isCurrent) || len(r.troubles) > 0
	isTrue := (outcome == JobRan) == (started != nil) && (outcome != JobDone || hasSucceeded) && (outcome != JobFailed || mayHaveFailed)
	r.require(isTrue, "15.26 a job's outcome is true", "no run fits the outcome %v", outcome)
}

// checkAtEnd checks the data, once all clients are closed.
func (r *planRun) checkAtEnd() {
	r.check()
	for _, c := range r.clients {
		for _, p := range c.paths {
			r.require(p.connections.Load() == 0, "15.7 Close leaves no connection", "%v has %d", c, p.connections.Load())
		}
	}
	for key, name := range planKeys {
		orders := r.servers[0].do("lrange", name+":orders", "0", "-1")
		count := append(r.servers[0].do("get", name+":count"), "0")[0]
		r.require(count == strconv.Itoa(len(orders)), "16.3 no update is lost", "the count is %s for the orders %v", count, orders)
		slices.Sort(orders)
		r.require(len(slices.Compact(slices.Clone(orders))) == len(orders), "16.2 a commit runs at most once", "the orders are %v", orders)
		for order, isStored := range r.keys[key].isStored {
			isThere := slices.Contains(orders, order)
			r.require(isThere == isStored || isStored && r.hasLostData, "16.4 a commit's outcome is true",
				"the order %s was reported as stored: %v; the orders are %v", order, isStored, orders)
		}
	}
}
