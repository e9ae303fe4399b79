//go:build unix

package tenure

// What a plan's callers and faults have done so far. The rules judge these facts.

import (
	"context"
	"math"
	"slices"
	"strconv"
	"time"
)

type facts struct {
	// broken is the first rule that the run has broken.
	broken string
	visits []*visit
	// claims has the leases that were valid at the last check.
	claims []*claim
	jobs   []*jobStart
	keys   [len(planKeys)]keyFacts
	orders int

	// troubles has the times at which a fault lasted, or cost a request.
	troubles []timeSpan
	// lostKeysAt is when a fault has last taken keys from their holders. hasLostData says that it also took data.
	lostKeysAt  time.Duration
	hasLostData bool
	// mayHaveOrphans says that a key or an entry may have no client to remove it. A failover brings released ones back,
	// and a client that closes during a fault leaves its own.
	mayHaveOrphans bool
}

type keyFacts struct {
	// heldAt is when a server last had a holder, and wantedAt when one last had a holder or a waiter.
	heldAt, wantedAt time.Duration
	// keptUntil is the end of the last holder's MinHold.
	keptUntil time.Duration
	// lastToken is the largest fencing token so far, and lastWritersToken the largest of the exclusive lock.
	lastToken, lastWritersToken int64
	// isStored has each order whose caller was told whether it is stored.
	isStored map[string]bool
}

type timeSpan struct{ begin, end time.Duration }

const (
	longAgo = -time.Hour
	notYet  = time.Duration(math.MaxInt64)
)

func newFacts() facts {
	f := facts{lostKeysAt: longAgo}
	for key := range f.keys {
		f.keys[key] = keyFacts{heldAt: longAgo, wantedAt: longAgo, isStored: map[string]bool{}}
	}
	return f
}

// visit is one call, from its beginning until its release has returned.
type visit struct {
	plannedCall
	client        *planClient
	began, leftAt time.Duration
	// isWaiting says that the call waits for its locks until its context ends.
	isWaiting bool
}

// claim is a lease that a caller has got.
type claim struct {
	*visit
	guard *Guard
	key   int
	got   time.Duration
	// done is read in place of Err, which would end the lease and so hide a late timer.
	done <-chan struct{}
	// ignoreLoss ends the watch for a loss during the work.
	ignoreLoss func() bool
}

func (c *claim) hasEnded() bool {
	select {
	case <-c.done:
		return true
	default:
		return false
	}
}

// jobStart is a run of a job's work.
type jobStart struct {
	key       int
	scheduled time.Duration
	// isRecorded says that Once has also reported the success.
	hasSucceeded, isRecorded bool
}

func (r *planRun) enter(call plannedCall, began time.Duration) *visit {
	r.mu.Lock()
	defer r.mu.Unlock()
	v := &visit{plannedCall: call, client: r.clients[call.Client], began: began, leftAt: notYet}
	v.isWaiting = slices.Contains([]string{"acquire", "resume", "run", "set"}, call.Kind)
	r.visits = append(r.visits, v)
	r.tell("%v begins %q at %s", v.client, call.Kind, planKeys[call.Key])
	return v
}

func (r *planRun) leave(v *visit) { r.locked(func() { v.leftAt = r.now() }) }

// claim records a new lease, which the rules watch until it ends.
func (r *planRun) claim(v *visit, guard *Guard) *claim {
	key := slices.Index(planKeys[:], guard.lock.key)
	c := &claim{visit: v, guard: guard, key: key, got: r.now(), done: guard.Context().Done()}
	r.mu.Lock()
	defer r.mu.Unlock()
	r.tell("%v holds %s as %s, with the fencing token %d", v.client, planKeys[key], guard.storedToken, guard.FencingToken())
	v.isWaiting = false
	if !c.hasEnded() && !slices.ContainsFunc(r.claims, func(other *claim) bool { return other.guard == guard }) {
		r.checkGrant(c)
		r.claims = append(r.claims, c)
	}
	r.check()
	if v.Kind != "resume" {
		c.ignoreLoss = context.AfterFunc(guard.Context(), func() { r.locked(func() { r.checkLoss(c) }) })
	}
	return c
}

// endWork precedes the release of a lease.
func (r *planRun) endWork(c *claim) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if c.ignoreLoss != nil {
		c.ignoreLoss()
	}
	r.check()
	// A job's lease begins some time before its work.
	if !c.hasEnded() && c.Kind != "job" && c.Kind != "resume" {
		r.keys[c.key].keptUntil = c.got + r.optionsOf(c.plannedCall).MinHold
	}
}

func (r *planRun) newOrder() string {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.orders++
	return strconv.Itoa(r.orders)
}

// The methods below need r.mu.

// recordUse notes until when the locks were held or wanted, by the servers' last known state.
func (r *planRun) recordUse() {
	now := r.now()
	for _, s := range r.servers {
		for key, lock := range s.locks {
			facts := &r.keys[key]
			for _, end := range lock.holders {
				facts.heldAt = max(facts.heldAt, min(end, now))
			}
			facts.wantedAt = max(facts.wantedAt, facts.heldAt)
			if len(lock.waiters) > 0 {
				facts.wantedAt = now
			}
		}
	}
}

func (r *planRun) recordTrouble(span time.Duration) {
	r.troubles = append(r.troubles, timeSpan{r.now(), r.now() + span})
}

func (r *planRun) troubledUntil() time.Duration {
	end := longAgo
	for _, trouble := range r.troubles {
		end = max(end, trouble.end)
	}
	return end
}

// outageSince returns the time from the first trouble to the last, between the given time and now.
func (r *planRun) outageSince(since time.Duration) time.Duration {
	begin := r.now()
	for _, trouble := range r.troubles {
		if trouble.end >= since {
			begin = min(begin, max(trouble.begin, since))
		}
	}
	return max(0, min(r.troubledUntil(), r.now())-begin)
}

func (r *planRun) recordDataLoss() {
	r.lostKeysAt = r.now()
	r.hasLostData = true
}

func (r *planRun) recordFailover() {
	r.mayHaveOrphans = true
	if r.Setup != "replicas" {
		r.recordDataLoss()
	}
}

func (r *planRun) recordClose(c *planClient, err error) {
	r.tell("%v: Close returns %v", c, err)
	r.mayHaveOrphans = r.mayHaveOrphans || r.now() < r.troubledUntil()+settlingTime
}
