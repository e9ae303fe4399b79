package tenure

import (
	"time"

	"example.com/tenure/internal/clock"
)

// grantProof is what the answer to a waiter's first request proves: a grant with a larger fencing token
// was made after that request was sent.
//
// A second request ends the proof for good. Messages and requests use different connections, so after a
// failover a message of the old primary could meet an answer of the new one. The model in
// testing/models/src/pooled.rs checks this rule, and refutes the wider ones.
type grantProof struct {
	sent clock.Instant
	// lastFencingToken is zero if nothing is proven.
	lastFencingToken int64
}

// provenGrant returns the announced hand-over, or nil if a request must confirm it.
func (a *acquisition) provenGrant() *grant {
	proof := a.proof
	isProven := a.requests == 1 && proof.lastFencingToken > 0 && a.announced > proof.lastFencingToken
	// A handed-over lease must outlast the same pause as any other.
	isRenewalDue := clock.Now() >= proof.sent.Add(clock.Trusted(a.lock.options.TTL)/3)
	if !isProven || isRenewalDue || a.lock.mustConfirm() {
		return nil
	}
	return &grant{release: a.release(), fencingToken: a.announced, sent: proof.sent, isUnconfirmed: true}
}

// mustConfirm: a share gets its fencing token only by a request, and replicas acknowledge only requests.
// A fixed lease needs all its time.
func (l *Lock) mustConfirm() bool {
	options := l.options
	if options.ConfirmHandOver || options.ManualRenewal || options.TTL > maxUnconfirmedTTL {
		return true
	}
	return l.isShare() || l.client.replicas > 0
}

// grantTTL is what the lock's waiters ask of a hand-over.
func (l *Lock) grantTTL() time.Duration {
	if l.mustConfirm() {
		return min(l.options.TTL, provisionalTTL)
	}
	return l.options.TTL
}

const (
	// provisionalTTL is how long a waiter has to confirm a hand-over, and so how long a stopped one
	// blocks the queue.
	provisionalTTL = time.Second
	// maxUnconfirmedTTL limits how long a stopped waiter blocks the queue with its full TTL.
	maxUnconfirmedTTL = 30 * time.Second
)
