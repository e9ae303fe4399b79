package quorum

// What the client knows about one server, and why a server gives no vote.

import (
	"errors"
	"fmt"
	"strings"
	"sync/atomic"
	"time"

	"example.com/tenure/internal/transport"
	"example.com/tenure/internal/vote"
	"example.com/tenure/internal/wire"
)

type server struct {
	*transport.Transport
	address   string
	database  int
	isDurable bool

	// clockOffset is by how many microseconds the server's clock is ahead of the lease clock. It is zero before the first
	// vote.
	clockOffset atomic.Int64
	// outage is why the last request got no answer, and nil after an answer.
	outage atomic.Pointer[error]
	// When a request last failed, and when the next probe and the next warning are allowed, all by the lease clock.
	lastFailure, nextProbe, nextWarning atomic.Int64
	// failedReleases counts the releases and undos that are being repeated.
	failedReleases atomic.Int64
}

// reply is a server's answer, or its failure.
type reply struct {
	wire.Answer
	server int
	// key is what the answer says about our key, even if the server has no vote.
	key vote.State
	// err is why the reply is no vote.
	err error
}

// state returns what the reply counts as in a vote, which is [vote.Unknown] if it has an error.
func (r reply) state() vote.State {
	if r.err != nil {
		return vote.Unknown
	}
	return r.key
}

// read judges the result of a request, and records what that shows about the server. It needs c.mu.
func (c *claim) read(index int, result transport.Result, err error) reply {
	s := c.servers[index]
	r := reply{Answer: result.Answer, server: index, key: vote.Unknown, err: err}
	if outcome := transport.OutcomeOf(err); outcome == transport.NotSent || outcome == transport.Unknown {
		outage := err
		s.outage.Store(&outage)
		s.lastFailure.Store(int64(now()))
	} else {
		s.outage.Store(nil)
	}
	if r.Ballot != nil && r.Ballot.Clock > 0 {
		s.clockOffset.Store(r.Ballot.Clock - now().Microseconds())
	}
	if err == nil {
		r.key, r.err = judge(result.Answer, c.terms.MaxTTL)
		r = c.countOnce(r, result.RunID)
	}
	if r.err != nil && c.closed.Err() == nil && isDue(&s.nextWarning, warningInterval) {
		// Log from a new goroutine: a log handler may block, and this goroutine delivers other answers too.
		go s.Logger.Warn("tenure: a server of the quorum gives no vote", "server", s.address, "error", r.err)
	}
	return r
}

// countOnce keeps a server process with two addresses from voting twice. The address of each process is remembered only
// for this claim, since an address may later lead to another process.
func (c *claim) countOnce(r reply, runID string) reply {
	counted := c.byRunID
	if r.Ballot == nil {
		// A reply without a ballot answers a release. Check it for a duplicate only if it found our key: a release goes
		// to every address of a process, and only the first to arrive finds the key.
		if r.key != vote.Ours {
			return r
		}
		counted = c.ending.byRunID
	}
	first, isKnown := counted[runID]
	if !isKnown {
		counted[runID] = r.server
	} else if first != r.server {
		r.key = vote.Unknown
		r.err = wire.Misconfigured("it is the same server as " + c.servers[first].address + "; list each server once")
	}
	return r
}

func judge(answer wire.Answer, maxTTL time.Duration) (vote.State, error) {
	switch answer.Kind {
	case wire.Granted, wire.Renewed:
		return vote.Ours, closure(answer.Ballot, maxTTL)
	case wire.Released, wire.AlreadyReleased:
		return vote.Ours, nil
	case wire.Gone, wire.Free:
		return vote.Gone, nil
	case wire.Held, wire.WrongType:
		return vote.Taken, nil
	case wire.More:
		return vote.Unknown, errors.New("it is still removing dead waiters; try again")
	case wire.BadFence, wire.BadQueue:
		return vote.Unknown, permanent{"a key beside the lock holds a value that tenure cannot use; `tenure status` names it"}
	default:
		return vote.Unknown, answer.Unexpected()
	}
}

// closure returns why a server's marker forbids it to vote, or nil if the server is eligible.
func closure(ballot *wire.Ballot, maxTTL time.Duration) error {
	const closed = "%s; it will grant locks in %.1f s, or at once after %s, if nobody holds a lock that it may have forgotten"
	switch ballot.Marker {
	case wire.MarkerEligible:
		return nil
	case wire.MarkerNew:
		command := "`tenure init`"
		if maxTTL > initMaxTTL {
			command += " (`tenure init --reopen` if it grants shorter locks)"
		}
		return fmt.Errorf(closed, "it is new, or its data was deleted", ballot.ClosedFor.Seconds(), command)
	case wire.MarkerChanged:
		return fmt.Errorf(closed, "its data may have been reloaded or replaced", ballot.ClosedFor.Seconds(), "`tenure init --reopen`")
	case wire.MarkerHidden:
		return permanent{"scripts need the command INFO, which shows whether the server has restarted"}
	default:
		return permanent{wire.MarkerKey + " holds another type than a string; move that value"}
	}
}

// whySkipped returns why an attempt should not ask this server, or nil if it should. Skipping a dead server saves a
// dial and an undo in each call.
func (q *Quorum) whySkipped(s *server) error {
	if s.failedReleases.Load() >= maxFailedReleases {
		return fmt.Errorf("it has yet to answer %d releases", maxFailedReleases)
	}
	outage := s.outage.Load()
	// Ask the server unless it has failed recently. An older failure means little: while the client was idle, this
	// server may have come back and another one failed.
	if outage == nil || now()-time.Duration(s.lastFailure.Load()) > transport.MaxLimit {
		return nil
	}
	working := 0
	for _, other := range q.servers {
		if other.works() {
			working++
		}
	}
	if working < q.needed || isDue(&s.nextProbe, probeInterval) {
		return nil
	}
	return *outage
}

func (s *server) works() bool { return s.outage.Load() == nil }

// isDue limits a rate: it reports true to at most one caller in each interval. next holds the earliest time at which it
// may report true again.
func isDue(next *atomic.Int64, interval time.Duration) bool {
	at := now()
	due := next.Load()
	return int64(at) >= due && next.CompareAndSwap(due, int64(at+interval))
}

// noMajority returns an error that names each server that has failed. The error is permanent if no majority can form
// without an operator.
func (q *Quorum) noMajority(failures []reply) error {
	var text strings.Builder
	fmt.Fprintf(&text, "fewer than %d of the %d servers agree", q.needed, len(q.servers))
	var lasting, misconfigured int
	for _, r := range failures {
		fmt.Fprintf(&text, "; %s: %v", q.servers[r.server].address, r.err)
		if wire.IsPermanent(r.err) || wire.IsReadOnly(r.err) {
			lasting++
		}
		if wire.IsMisconfigured(r.err) || wire.IsReadOnly(r.err) {
			misconfigured++
		}
	}
	switch spare := len(q.servers) - q.needed; {
	case misconfigured > spare:
		return wire.Misconfigured(text.String())
	case lasting > spare:
		return permanent{text.String()}
	default:
		return errors.New(text.String())
	}
}

// permanent is an error that retrying cannot fix, so it ends a wait; see [wire.IsPermanent].
type permanent struct{ text string }

func (p permanent) Error() string   { return p.text }
func (permanent) IsPermanent() bool { return true }

const (
	// initMaxTTL is the default of `tenure init --max-ttl`. That command skips a server that already grants locks with
	// this TTL.
	initMaxTTL = 30 * time.Second
	// probeInterval is how often an attempt asks a failed server anyway, and so how soon a busy client notices that it
	// is back.
	probeInterval   = 100 * time.Millisecond
	warningInterval = time.Minute
	// maxFailedReleases is the number of unanswered releases at which attempts skip a server. It bounds the memory that
	// a silent server takes.
	maxFailedReleases = 4096
)
