package transport

import (
	"fmt"
	"time"

	"example.com/tenure/internal/wire"
)

// awaitMigration sends a request to the owner of its slot again after a pause. While a slot migrates key
// by key, a script runs only where all its keys are.
func (n *node) awaitMigration(r *request, refusal error) {
	if wire.IsInterrupted(refusal) {
		r.mu.Lock()
		if !r.isSettled {
			// A part of the script has run. Set wasResent, so that it is treated like an unanswered copy, which may
			// also have written.
			r.wasResent = true
		}
		r.mu.Unlock()
	}
	r.redirections = 0
	r.isAsking = false
	if renewal, ok := r.body.(wire.Renew); ok && renewal.WithFence && !renewal.IsShare {
		// During a migration, the lock's key and its fence key may be on different servers. A script with only the
		// lock's key can always run, so renew at once without the fence key.
		renewal.WithFence = false
		r.body = renewal
		n.transport.directory.route(r, false)
		return
	}
	r.pause = min(max(minMigrationPause, 2*r.pause), maxMigrationPause)
	// Fail before the time limit, so that the caller gets the reason and not a timeout.
	if time.Since(r.routedAt)+2*r.pause >= r.limit {
		r.fail(fmt.Errorf("%s is migrating this key's slot; if that is stuck, run `redis-cli --cluster fix`: %w",
			n.address, refusal))
		return
	}
	time.AfterFunc(r.pause, func() {
		if !r.isOver() {
			n.transport.directory.route(r, false)
		}
	})
}

const (
	// minMigrationPause is the first pause before a retry in a migrating slot. It is short, since most slots migrate
	// within milliseconds.
	minMigrationPause = 5 * time.Millisecond
	maxMigrationPause = 250 * time.Millisecond
)
