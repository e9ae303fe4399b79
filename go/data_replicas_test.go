package tenure

// A WAIT travels behind a commit, and counts only if that copy has written.

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"example.com/tenure/internal/transport"
	"example.com/tenure/internal/wire"
)

func (w *world) replicatedSeller() seller {
	w.pretend(answering("wait", "1"))
	u := w.user()
	u.apply(WithReplicas(1))
	return w.sellerAs(u)
}

// replicaAnswers gives the WAITs behind a commit their replies in turn, and then "1", as Valkey does on a
// connection that has written nothing.
type replicaAnswers struct {
	// refusal, if set, answers the first copy of the commit.
	refusal      any
	behindCommit []any
	behindTouch  string
}

func (r *replicaAnswers) answer(_ string, c command) any {
	switch {
	case c.calls(wire.GuardedScript):
		refusal := r.refusal
		r.refusal = nil
		return refusal
	case c[0] != "wait":
		return nil
	case c[2] != "100":
		return r.behindTouch
	case len(r.behindCommit) == 0:
		return "1"
	default:
		reply := r.behindCommit[0]
		r.behindCommit = r.behindCommit[1:]
		return reply
	}
}

// needsReceipt checks that a commit is applied once, and that the WAIT behind its receipt decides the outcome.
func needsReceipt(t *testing.T, answers replicaAnswers, prepare func(seller)) {
	for _, count := range []string{"0", "1"} {
		onOneServer(t, func(w *world) {
			s := w.replicatedSeller()
			prepare(s)
			answers := answers
			answers.behindTouch = count
			w.pretend(answers.answer)
			err := s.deduct()
			if count == "1" {
				w.ok(err)
			} else {
				w.fails(err, ErrUnavailable)
				w.mentions(err, "may have been applied")
			}
			s.has(9)
		})
	}
}

func TestAConfirmedCommitTakesOneRoundTrip(t *testing.T) {
	everywhere(t, func(w *world) {
		s := w.replicatedSeller()
		waits := s.countNamed("wait")
		w.ok(s.read())
		s.setLatency(10 * time.Millisecond)
		began := time.Now()
		w.ok(s.deduct())
		w.check(time.Since(began) == 10*time.Millisecond, "the commit took %v", time.Since(began))
		w.check(s.countNamed("wait") == waits+1, "there were %d WAITs", s.countNamed("wait")-waits)

		w.fails(s.store(struct{}{}), ErrInvalid)
		w.ok(s.store("no number"))
		w.mentions(s.deduct(), "command 1 (DECR) has failed")
		w.expire(w.key)
		w.fails(s.deduct(), ErrLost, ErrRefused)
	})
}

func TestAResentCommitIsConfirmedOnlyThroughItsReceipt(t *testing.T) {
	needsReceipt(t, replicaAnswers{}, func(s seller) { s.set(first(wire.GuardedScript, always(loseReply))) })
}

func TestTheWaitBehindARefusedCopyConfirmsNothing(t *testing.T) {
	demoted := wire.Refusal("UNBLOCKED force unblock from blocking operation, instance state changed")
	address := oneServer().Addrs[0]
	for _, errorText := range []string{"NOSCRIPT No matching script", "MOVED 1 " + address, "ASK 1 " + address, "TRYAGAIN later"} {
		t.Run(strings.Fields(errorText)[0], func(t *testing.T) {
			needsReceipt(t, replicaAnswers{refusal: wire.Refusal(errorText), behindCommit: []any{"1", demoted}}, func(seller) {})
		})
	}
}

func TestAShortRefusedOrLostWaitLeavesTheConfirmationToTheReceipt(t *testing.T) {
	for _, reply := range []any{"0", "OK", wire.Refusal("ERR try later"), unanswered{}} {
		needsReceipt(t, replicaAnswers{behindCommit: []any{reply}}, func(seller) {})
	}
}

func TestAServerThatMayBeAProxyConfirmsThroughTheReceipt(t *testing.T) {
	needsReceipt(t, replicaAnswers{}, func(s seller) {
		s.pretend(answering("hello", wire.Refusal("ERR unknown command 'hello'")))
		s.ok(s.read())
	})
	needsReceipt(t, replicaAnswers{}, func(s seller) { s.user.apply(WithoutBatches()) })
}

func TestAWaitCountsOnlyAtAnUnchangedPrimary(t *testing.T) {
	runWorld(t, cluster(), func(w *world) {
		s := w.replicatedSeller()
		source := s.user.primary.PrimaryOf(w.key)
		ranges, err := w.admin.ClusterSlots(w.Context()).Result()
		w.ok(err)
		// Each primary gets the slots of another, so the source keeps its connections.
		var rotated []any
		for i, slots := range ranges {
			owner := ranges[(i+1)%len(ranges)].Nodes[0]
			rotated = append(rotated, []any{fmt.Sprint(slots.Start), fmt.Sprint(slots.End), append(hostAndPort(owner.Addr), owner.ID)})
		}
		s.set(first(wire.GuardedScript, func(command) verdict {
			time.Sleep(900 * time.Millisecond)
			return pass
		}))
		sale := inBackground(s.deduct)

		w.pretend(func(address string, c command) any {
			if c.calls(wire.TouchReceiptScript) {
				return wire.Refusal("MOVED 1 " + address)
			}
			if c[0] == "wait" {
				return "1"
			}
			return answering("cluster slots", rotated)(address, c)
		})
		s.user.primary.Refresh()

		err = <-sale
		w.check(s.user.primary.PrimaryOf(w.key) != source, "the slot has not moved")
		w.fails(err, ErrUnavailable)
		w.mentions(err, "has migrated")
	})
}

func TestASlowReplicaDelaysNoRead(t *testing.T) {
	onOneServer(t, func(w *world) {
		s := w.replicatedSeller()
		s.set(func(c command) verdict {
			if c[0] == "wait" && c[2] == "100" {
				time.Sleep(100 * time.Millisecond)
			}
			return pass
		})
		var commits []<-chan error
		for i := range 2 * transport.MaxDataConnections {
			guard := w.hold(s.user.Lock(fmt.Sprintf("{%s}:%d", w.key, i), Options{TTL: ttl}))
			commits = append(commits, inBackground(func() error { return s.deductIn(w.Context(), guard.Data()) }))
		}
		w.ok(s.guard.Data().Read(w.deadline(time.Millisecond), "GET", s.stock).Err())
		for _, commit := range commits {
			w.ok(<-commit)
		}
	})
}
