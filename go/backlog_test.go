package tenure

import (
	"context"
	"strings"
	"testing"
	"time"

	"example.com/tenure/internal/wire"
)

// backlog needs a server whose commands take time, or all would be answered at one instant, in any order.
const backlog = 15 * time.Second

// silenceOpenConnections leaves new connections working.
func (u user) silenceOpenConnections() {
	old := len(u.relays())
	u.set(func(command) verdict {
		if len(u.relays()) == old {
			return swallow
		}
		return pass
	})
}

func TestNoRequestIsRepeatedWhileItWaitsInABacklog(t *testing.T) {
	everywhere(t, func(w *world) {
		server := &finiteServer{scriptCost: time.Millisecond}
		u := w.userAt(server)
		guard := w.hold(u.lock)
		releases := u.count(wire.ReleaseScript)
		server.stall(backlog)
		w.fails(guard.Release(w.Context()), ErrUnavailable)
		time.Sleep(2 * backlog)
		w.isFree()
		w.check(u.count(wire.ReleaseScript) == releases+1, "%d releases were sent", u.count(wire.ReleaseScript)-releases)

		dials := len(u.relays())
		w.hold(u.lock)
		// In a cluster, the directory connects again after an idle spell.
		w.check(len(u.relays()) == dials || w.options.IsClusterMode, "the connection was dropped")
	})
}

func TestNoAttemptFollowsOneThatHasTimedOutUntilThatIsAnswered(t *testing.T) {
	onOneServer(t, func(w *world) {
		server := &finiteServer{scriptCost: time.Millisecond}
		u := w.userAt(server)
		attempts := u.count(wire.AcquireScript)
		dials := len(u.relays())
		server.stall(backlog)
		waiter := w.wait(context.Background(), u.lock)
		time.Sleep(backlog - time.Second)
		w.check(u.count(wire.AcquireScript) == attempts+1, "%d attempts were sent", u.count(wire.AcquireScript)-attempts)
		// One health check at a time, each for at least the time limit.
		checks := int(backlog / maxLimit)
		w.check(len(u.relays())-dials <= checks, "it has opened %d connections", len(u.relays())-dials)
		w.granted(waiter, 2*time.Second)
	})
}

func TestTheLateAnswerToARenewalKeepsTheLease(t *testing.T) {
	onOneServer(t, func(w *world) {
		u := w.user()
		guard := w.hold(u.lock)
		u.setLatency(2 * maxLimit)
		time.Sleep(2 * ttl)
		w.ok(guard.Err())
		w.check(u.count(wire.RenewScript) <= 6, "%d renewals were sent", u.count(wire.RenewScript))
	})
}

func TestASubscriptionOutlastsABacklog(t *testing.T) {
	onOneServer(t, func(w *world) {
		server := &finiteServer{scriptCost: time.Millisecond}
		guard := w.hold(w.user().lock)
		u := w.userAt(server)
		waiter := w.wait(context.Background(), u.lock)
		server.stall(backlog)
		time.Sleep(backlog + time.Second)
		w.ok(guard.Release(w.Context()))
		w.granted(waiter, shortPoll/10)
		w.check(!strings.Contains(w.logged(), "waiters poll"), "the subscription has ended: %s", w.logged())
	})
}

func TestADeadConnectionIsReplacedWithinTheTimeLimit(t *testing.T) {
	everywhere(t, func(w *world) {
		u := w.userAt(&finiteServer{})
		u.silenceOpenConnections()
		guard := w.hold(u.lock)
		u.silenceOpenConnections()
		w.ok(guard.Release(w.Context()))
	})
}

func TestATimeLimitBeginsWithTheWrite(t *testing.T) {
	onOneServer(t, func(w *world) {
		u := w.user()
		// The login takes two round trips, and the attempt a third.
		u.setLatency(maxLimit * 2 / 5)
		w.hold(u.lock)
	})
}
