package tenure

// Which callers of a local queue make attempts. A caller's ticket in the server's queue is its rank, so of a crowd
// only the best need an entry. Those outside cost the server nothing.
//
// The order stays exact if the next caller has joined before the holder's release. The two use different
// connections, so the release waits for that join. One more caller is admitted, so that it seldom has to.

import (
	"container/heap"
	"context"
	"slices"
	"time"

	"example.com/tenure/internal/overload"
)

// gate is part of a local queue, and needs its mutex.
type gate struct {
	// Admitted callers have an entry, or are about to get one. They are sorted by rank.
	admitted                []*caller
	outside, patientOutside byRank
	// room is how many of a crowd could get the lock next. Shares that are granted in a row suggest more.
	room int
	// wasCrowd lasts until the local queue is empty, since callers that entered together would swap places.
	wasCrowd bool
}

// join ranks a new caller, and admits it if it is among the best.
func (q *localQueue) join(call intent) *caller {
	me := &caller{queue: q, limit: call.limit}
	q.mu.Lock()
	defer q.mu.Unlock()
	me.began = time.Now()
	q.arrivals++
	me.number = q.arrivals
	others := q.callers()
	me.hasRivals = others > 0 && !q.lock.isShare()
	me.takeRank(q.overload.Arrive(me.began, others, call.limit), call.rank)
	q.wasCrowd = others >= overload.Crowd || q.wasCrowd && others > 0
	if others == 0 {
		q.letIn(me)
		me.hasStarted = !q.overload.MayBackOff()
		return me
	}
	if me.isPatient {
		heap.Push(&q.patientOutside, me)
	} else {
		heap.Push(&q.outside, me)
	}
	q.admit()
	if me.isOutside() {
		me.admission = make(chan struct{})
		me.isPlaced = true
	}
	return me
}

// awaitAdmission reports false if the wait ends first. The caller has then left.
func (q *localQueue) awaitAdmission(ctx context.Context, me *caller) bool {
	select {
	case <-me.admission:
		return true
	case <-ctx.Done():
	case <-q.lock.client.closing.Done():
	}
	q.mu.Lock()
	defer q.mu.Unlock()
	if !me.isOutside() {
		return true
	}
	heap.Remove(me.heap, me.index)
	if ctx.Err() != nil {
		q.recordTimeout(me)
	}
	return false
}

// The methods below need q.mu.

func (g *gate) callers() int { return len(g.admitted) + len(g.outside) + len(g.patientOutside) }

// admit leaves a caller its entry, even if better ones have overtaken it.
func (q *localQueue) admit() {
	for next := q.nextToAdmit(); next != nil && len(q.admitted) < maxEntries; next = q.nextToAdmit() {
		heap.Remove(next.heap, next.index)
		q.letIn(next)
	}
}

func (q *localQueue) nextToAdmit() *caller {
	best := q.outside.first()
	patient := q.patientOutside.first()
	if best == nil || patient != nil && patient.isAhead(best) {
		best = patient
	}
	if best == nil || q.positionOf(best) < q.width() {
		return best
	}
	// Without an entry, it could be overtaken by a patient caller of another client.
	isPatient := func(c *caller) bool { return c.isPatient }
	if patient != nil && !slices.ContainsFunc(q.admitted[:q.positionOf(patient)], isPatient) {
		return patient
	}
	return nil
}

// width is how many of the best callers are admitted.
func (q *localQueue) width() int {
	switch {
	case q.lock.client.isQuorum():
		// More would split each other's votes.
		return q.room
	case q.isOverloaded():
		// Most callers with an entry would leave unserved, so with one more a slow server falls behind.
		return q.room
	case q.wasCrowd:
		return q.room + 1
	default:
		// The server's queue shows each of a few callers.
		return overload.Crowd
	}
}

// positionOf counts the admitted callers that are ahead.
func (g *gate) positionOf(who *caller) int {
	position := len(g.admitted)
	for position > 0 && who.isAhead(g.admitted[position-1]) {
		position--
	}
	return position
}

func (q *localQueue) letIn(who *caller) {
	who.hurried = make(chan struct{}, 1)
	q.admitted = slices.Insert(q.admitted, q.positionOf(who), who)
	if who.admission == nil {
		return
	}
	// While callers draw, the order matters only to patient ones, and to shares that a writer would shut out.
	areDrawing := q.isOverloaded() && (q.overload.HasDrawn() || who.hasHeadStart())
	if !q.lock.client.isQuorum() && (who.isPatient || q.lock.isShare() || !areDrawing) {
		who.joined = make(chan struct{})
	}
	close(who.admission)
}

// pendingJoins are those of the callers from outside whose place matters, and that have no answer yet.
func (g *gate) pendingJoins() (joins []chan struct{}) {
	for _, who := range g.admitted {
		if who.joined != nil {
			joins = append(joins, who.joined)
		}
	}
	return joins
}

// doubtPatience is for a hidden timeout. The callers like that one may all be about to leave, at two scripts each.
func (g *gate) doubtPatience() {
	for _, who := range slices.Clone(g.patientOutside) {
		if who.limit != overload.SurelyUnlimited {
			heap.Remove(who.heap, who.index)
			heap.Push(&g.outside, who)
		}
	}
}

// dismiss removes an admitted caller.
func (g *gate) dismiss(who *caller) {
	index := slices.Index(g.admitted, who)
	g.admitted = slices.Delete(g.admitted, index, index+1)
	who.endJoin()
}

// maxEntries bounds the attempts and undos of a sudden crowd of shares.
const maxEntries = 256

// byRank is a heap of callers, with the best one first.
type byRank []*caller

// first is nil if there is no caller.
func (h byRank) first() *caller {
	if len(h) == 0 {
		return nil
	}
	return h[0]
}

func (h byRank) Len() int           { return len(h) }
func (h byRank) Less(i, j int) bool { return h[i].isAhead(h[j]) }

func (h byRank) Swap(i, j int) {
	h[i], h[j] = h[j], h[i]
	h[i].index = i
	h[j].index = j
}

func (h *byRank) Push(value any) {
	who := value.(*caller)
	who.heap = h
	who.index = len(*h)
	*h = append(*h, who)
}

func (h *byRank) Pop() any {
	last := len(*h) - 1
	who := (*h)[last]
	who.heap = nil
	*h = slices.Delete(*h, last, last+1)
	return who
}
