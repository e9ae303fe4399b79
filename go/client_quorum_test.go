package tenure

import (
	"context"
	"errors"
	"fmt"
	"os"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"testing"
	"testing/synctest"
	"time"
	"weak"

	"github.com/redis/go-redis/v9"

	"example.com/tenure/internal/wire"
)

func TestAQuorumGrantsRenewsAndReportsALoss(t *testing.T) {
	onQuorum(t, 3, func(w *quorumWorld) {
		m := metered{metrics: &Metrics{}}
		lock := w.user(WithMetrics(m.metrics)).Lock(w.key, Options{TTL: ttl, Class: "stock"})
		guard := w.hold(w.user().lock)
		time.Sleep(3 * ttl)
		w.refused(lock, ErrBusy)
		waiter := w.wait(w.Context(), lock)
		time.Sleep(time.Second)
		w.ok(guard.Release(w.Context()))
		next := w.granted(waiter, 2*shortPoll)
		w.check(next.FencingToken() > guard.FencingToken(), "the fencing token has not grown")

		w.expire(0, 1)
		time.Sleep(ttl / 3)
		w.fails(context.Cause(next.Context()), ErrLost)
		w.hasKeyAt(2)
		w.fails(next.Release(w.Context()), ErrLost)
		w.isFree()
		found := m.counts("stock")
		w.check(found["acquired"] == 1 && found["refused busy"] == 1 && found["lost"] == 1, "counted %v", found)
	})
}

func TestAQuorumHasFixedLeasesAndLimitsOfHolds(t *testing.T) {
	onQuorum(t, 3, func(w *quorumWorld) {
		u := w.user()
		endsAfterAMinute := func(guard *Guard, reason string) {
			time.Sleep(55 * time.Second)
			w.ok(guard.Err())
			time.Sleep(5 * time.Second)
			w.mentions(guard.Release(w.Context()), reason)
			w.isFree()
		}
		outlastsTheTTL := func() {
			synctest.Wait()
			for _, admin := range w.admins {
				w.check(admin.PTTL(w.Context(), w.key).Val() > ttl, "a key ends early")
			}
		}
		fixed := w.hold(u.Lock(w.key, Options{TTL: ttl, ManualRenewal: true, MaxTTL: time.Minute}))
		w.ok(fixed.Extend(w.Context(), time.Minute))
		outlastsTheTTL()
		endsAfterAMinute(fixed, "fixed lease")
		endsAfterAMinute(w.hold(u.Lock(w.key, Options{TTL: ttl, MaxHold: time.Minute})), "MaxHold")

		w.ok(w.hold(u.Lock(w.key, Options{TTL: ttl, MinHold: time.Hour, MaxTTL: time.Hour})).Release(w.Context()))
		outlastsTheTTL()
		w.refused(u.lock, ErrBusy)
	})
}

func TestAQuorumGrantsAWholeSetOrNothing(t *testing.T) {
	onQuorum(t, 3, func(w *quorumWorld) {
		set := w.user().LockAll([]string{w.key, w.key + ":b"}, Options{TTL: ttl})
		other := w.user().Lock(w.key+":b", Options{TTL: ttl})
		rival := w.hold(other)
		_, err := set.TryAcquire(w.Context())
		w.fails(err, ErrBusy)
		w.isFree()

		time.AfterFunc(time.Second, func() { rival.Release(w.Context()) })
		guard, err := set.Acquire(w.deadline(ttl))
		w.ok(err)
		w.refused(other, ErrBusy)
		w.ok(guard.Extend(w.Context(), ttl))
		w.hasKeyAt(0, 1, 2)
		w.ok(guard.Release(w.Context()))
		w.isFree()
	})
}

func TestAQuorumRefusesWhatItLacksBeforeAnyRequest(t *testing.T) {
	onQuorum(t, 3, func(w *quorumWorld) {
		ctx := w.Context()
		u := w.user()
		guard := w.hold(u.lock)
		set, err := u.LockAll([]string{"a", "b"}, Options{TTL: ttl}).TryAcquire(ctx)
		w.ok(err)
		rdb := redis.NewClient(&redis.Options{Addr: w.sockets[0], Dialer: u.to[0].dial})
		defer rdb.Close()
		before := u.requests()
		write := func(p redis.Pipeliner) { p.Set(ctx, "stock", 1, 0) }
		failure := func(_ any, err error) error { return err }
		for advice, refusals := range map[string][]error{
			"use the exclusive lock": {failure(u.lock.Reader().Acquire(ctx)), failure(u.lock.Permits(1, 2).TryAcquire(ctx))},
			"keep the guard":         {failure(guard.Detach(ctx)), failure(u.lock.Resume(ctx, w.value()))},
			"tenure status":          {failure(u.lock.Inspect(ctx))},
			"MaxTTL":                 {guard.Extend(ctx, time.Hour), failure(u.Lock("c", Options{MaxTTL: time.Second}).Acquire(ctx))},
			"at most MaxTTL":         {failure(u.Lock("d", Options{MinHold: time.Hour}).TryAcquire(ctx))},
			"use Fence": {
				guard.Data().Read(ctx, "GET", "stock").Err(), guard.Data().Commit(ctx, write),
				guard.Read(ctx, rdb, "GET", "stock").Err(), guard.Commit(ctx, rdb, write),
				set.Data().Commit(ctx, write), set.Commit(ctx, rdb, write),
			},
		} {
			for _, err := range refusals {
				w.fails(err, ErrInvalid)
				w.mentions(err, advice)
			}
		}
		w.check(u.requests() == before, "it has sent a request")
		w.ok(guard.Release(ctx))
	})
}

func TestFencingTokensIncreaseDespiteUnequalCounters(t *testing.T) {
	onQuorum(t, 3, func(w *quorumWorld) {
		last := w.admin.Time(w.Context()).Val().Add(10 * time.Minute).UnixMicro()
		w.ok(w.admin.Set(w.Context(), w.user().lock.fence, last, 0).Err())
		for _, absent := range []int{2, 0, 1} {
			u := w.user()
			u.to[absent].setDown(true)
			token := w.hold(u.lock).FencingToken()
			w.check(token > last, "the token %d follows %d", token, last)
			last = token
			// A release would make the counters equal too.
			w.expire(0, 1, 2)
		}
	})
}

func TestOneOfSimultaneousTriesWins(t *testing.T) {
	for servers := 3; servers <= 5; servers++ {
		for state, cause := range serverStates {
			t.Run(fmt.Sprint(servers, " with one ", state), func(t *testing.T) {
				onQuorum(t, servers, func(w *quorumWorld) {
					took, isDecided := w.splitTheVote(3, time.Millisecond, cause)
					w.check(isDecided && took < maxLimit, "the tries took %v", took)
				})
			})
		}
	}
}

func TestOneOfManyFarTriesWinsBesideAFrozenServer(t *testing.T) {
	onQuorum(t, 3, func(w *quorumWorld) {
		// The pauses between rounds are random, and now and then the votes stay split for all eight: in about one contest
		// of several hundred. Two such contests among five show a fault.
		lastingSplits := 0
		for range 5 {
			w.key += "+"
			if _, isDecided := w.splitTheVote(6, 100*time.Millisecond, serverStates["frozen"]); !isDecided {
				lastingSplits++
			}
		}
		w.check(lastingSplits <= 1, "%d of five contests have stayed split", lastingSplits)
	})
}

func TestBesideAStrayKeyTheThirdServerDecides(t *testing.T) {
	onQuorum(t, 3, func(w *quorumWorld) {
		w.ok(w.admin.Set(w.Context(), w.key, "theirs", time.Hour).Err())
		for _, state := range []string{"dead", "frozen"} {
			u := w.connectedUser()
			serverStates[state](u.to[2])
			err := w.refused(u.lock, ErrUnavailable)
			w.mentions(err, w.sockets[0]+": its key belongs to")
			w.mentions(err, w.sockets[2])
		}
		u := w.connectedUser()
		u.to[2].setLatency(50 * time.Millisecond)
		w.hold(u.lock)
	})
}

// overtakeUndos makes a try whose first round is split by a stray key at the last server and a late vote of the second.
// Later rounds reach the servers before the undo of the first, since no undo arrives for undoDelay.
func (w *quorumWorld) overtakeUndos(undoDelay time.Duration) error {
	w.ok(w.admins[2].Set(w.Context(), w.key, "theirs", time.Hour).Err())
	u := w.connectedUser()
	undosArrive := time.Now().Add(undoDelay)
	defer func() { time.Sleep(time.Until(undosArrive)) }()
	slowUndos := each(wire.ReleaseScript, func(command) verdict {
		time.Sleep(time.Until(undosArrive))
		return pass
	})
	// The first round waits for 2 ms, so this vote comes between the rounds.
	lateVote := first(wire.CheckedAcquire, heldUpFor(2*time.Millisecond+time.Nanosecond))
	u.to[0].set(slowUndos)
	u.to[1].set(func(c command) verdict {
		lateVote(c)
		return slowUndos(c)
	})
	_, err := u.lock.TryAcquire(w.Context())
	return err
}

func TestATryTakesTheKeysOfItsEarlierRoundsForNoHolders(t *testing.T) {
	// The longer delay exceeds the age at which a rival's key counts as a holder's.
	for _, undoDelay := range []time.Duration{20 * time.Millisecond, 700 * time.Millisecond} {
		t.Run(undoDelay.String(), func(t *testing.T) {
			onQuorum(t, 3, func(w *quorumWorld) { w.ok(w.overtakeUndos(undoDelay)) })
		})
	}
}

func TestATryThatOnlyItsOwnKeysKeepOutEndsAsUnknown(t *testing.T) {
	onQuorum(t, 3, func(w *quorumWorld) { w.fails(w.overtakeUndos(10*time.Second), ErrUnavailable) })
}

// promisedRounds is for how many rounds a try goes on while the votes are split, even beyond its time limit.
const promisedRounds = 8

// splitTheVote lets each client be the first at some of the servers. It reports whether one try has won, and all others
// were told busy. A try may end otherwise only after its time limit and promisedRounds.
func (w *quorumWorld) splitTheVote(clients int, distance time.Duration, atLastServer func(*network)) (took time.Duration, isDecided bool) {
	var users []quorumUser
	for i := range clients {
		u := w.connectedUser()
		users = append(users, u)
		for server, n := range u.to {
			if server%3 != i%3 {
				n.set(heldUpFor(distance / 2))
				n.setLatency(distance / 2)
			}
		}
		atLastServer(u.to[len(u.to)-1])
	}
	began := time.Now()
	rounds := make([]int, clients)
	spans := make([]time.Duration, clients)
	var winners, undecided int
	for i, err := range concurrently(clients, func(i int) error {
		before := users[i].to[0].count(wire.CheckedAcquire)
		_, err := users[i].lock.TryAcquire(w.Context())
		rounds[i] = users[i].to[0].count(wire.CheckedAcquire) - before
		spans[i] = time.Since(began)
		return err
	}) {
		switch {
		case err == nil:
			winners++
		case errors.Is(err, ErrUnavailable) && rounds[i] >= promisedRounds && spans[i] >= maxLimit:
			undecided++
		default:
			w.fails(err, ErrBusy)
		}
	}
	w.check(winners == 1 || undecided == clients, "%d have won", winners)
	return time.Since(began), undecided == 0
}

func TestAnEmptyRestartBesideAMissedGrantGivesNoSecondHolder(t *testing.T) {
	onQuorum(t, 3, func(w *quorumWorld) {
		w.useVirtualServerClock()
		u := w.user()
		u.to[2].setDown(true)
		guard := w.hold(u.lock)
		w.wipe(1)
		rival := w.user()
		for guard.Err() == nil {
			w.mentions(w.refused(rival.lock, ErrUnavailable), w.sockets[1]+": it is new")
			time.Sleep(ttl / 5)
		}
		w.granted(w.wait(w.Context(), rival.lock), ttl)
	})
}

func TestAClosedServerThatHasTheKeyRenewsNoLease(t *testing.T) {
	onQuorum(t, 3, func(w *quorumWorld) {
		u := w.user()
		guard := w.hold(u.lock)
		w.hasKeyAt(0, 1, 2)
		u.to[2].setDown(true)
		w.ok(guard.Extend(w.Context(), ttl))

		w.ok(w.admins[1].Del(w.Context(), wire.MarkerKey).Err())

		err := guard.Extend(w.Context(), ttl)
		w.fails(err, ErrUnavailable)
		w.mentions(err, w.sockets[1]+": it is new")
	})
}

func TestALeaseSurvivesServersThatFailInTurn(t *testing.T) {
	onQuorum(t, 3, func(w *quorumWorld) {
		w.useVirtualServerClock()
		u := w.user()
		guard := w.hold(u.lock)
		for server, n := range u.to {
			n.setDown(true)
			w.wipe(server)
			time.Sleep(ttl)
			n.setDown(false)
			time.Sleep(ttl/3 + defaultMaxTTL + time.Second)
			w.ok(guard.Err())
			w.hasKeyAt(0, 1, 2)
		}
		w.ok(guard.Release(w.Context()))
		w.isFree()
	})
}

func TestARepairedKeyCountsOnlyAfterAMajorityHasConfirmedTheLease(t *testing.T) {
	onQuorum(t, 3, func(w *quorumWorld) {
		u := w.user()
		guard := w.hold(u.lock)
		w.expire(2)
		u.to[2].set(first(wire.CheckedAcquire, heldUpFor(10*time.Millisecond)))
		w.ok(guard.Extend(w.Context(), ttl))
		w.expire(1)
		w.ok(w.hold(w.user().lock).Release(w.Context()))
		time.Sleep(time.Second)
		w.hasKeyAt(0, 2)
		w.fails(guard.Extend(w.Context(), ttl), ErrLost)
	})
}

func TestALateGrantCountsOnlyAfterAMajorityHasConfirmedTheLease(t *testing.T) {
	// A grant is late after a twentieth of the TTL, which is 800 ms.
	const shortTTL, delay = 16 * time.Second, 900 * time.Millisecond
	onQuorum(t, 3, func(w *quorumWorld) {
		u := w.connectedUser()
		u.to[2].set(first(wire.CheckedAcquire, heldUpFor(delay)))
		guard := w.hold(u.Lock(w.key, Options{TTL: shortTTL}))
		w.expire(1)
		w.ok(w.hold(w.user().lock).Release(w.Context()))
		time.Sleep(2 * delay)
		w.hasKeyAt(0, 2)
		w.fails(guard.Extend(w.Context(), shortTTL), ErrLost)
	})
}

func TestRepairsDoNotProlongAnAbandonedLease(t *testing.T) {
	onQuorum(t, 5, func(w *quorumWorld) {
		for _, admin := range w.admins[3:] {
			w.ok(admin.Set(w.Context(), w.key, "theirs", time.Hour).Err())
		}
		u := w.user()
		w.hold(u.Lock(w.key, Options{TTL: time.Hour, ManualRenewal: true}))
		time.Sleep(30 * time.Minute)
		w.expire(3)
		time.Sleep(40 * time.Minute)
		left := w.admins[3].PTTL(w.Context(), w.key).Val()
		w.check(left > 0 && left <= 30*time.Minute, "the repaired key got %v", left)

		before := u.requests()
		time.Sleep(time.Hour)
		w.check(u.requests() == before, "the repairs go on")
	})
}

func TestTheLateUndoOfAnEarlierRoundSparesTheLease(t *testing.T) {
	onQuorum(t, 3, func(w *quorumWorld) {
		u := w.connectedUser()
		// The first round gets only the vote of server 1, which answers first.
		for _, server := range []int{0, 2} {
			w.ok(w.admins[server].Set(w.Context(), w.key, "theirs", time.Hour).Err())
			u.to[server].setLatency(time.Millisecond)
		}
		const undoDelay = 400 * time.Millisecond
		u.to[1].set(first(wire.ReleaseScript, heldUpFor(undoDelay)))
		waiter := w.wait(w.Context(), u.lock)
		time.Sleep(10 * time.Millisecond)
		w.expire(0)
		w.granted(waiter, 2*time.Second)

		time.Sleep(undoDelay)
		w.expire(2)

		w.hasKeyAt(0, 1)
	})
}

func TestALateGrantOrRepairDoesNotOutliveTheRelease(t *testing.T) {
	// The request is answered, is sent again, or outlasts its time limit.
	for _, delay := range []time.Duration{maxLimit / 20, maxLimit * 9 / 10, 5 * maxLimit} {
		for _, late := range []string{"grant", "repair"} {
			t.Run(fmt.Sprint(late, " after ", delay), func(t *testing.T) {
				onQuorum(t, 3, func(w *quorumWorld) {
					u := w.connectedUser()
					lateness := first(wire.CheckedAcquire, heldUpFor(delay))
					if late == "grant" {
						u.to[2].set(lateness)
					}
					guard := w.hold(u.lock)
					w.expire(2)
					u.to[2].set(lateness)
					w.ok(guard.Extend(w.Context(), ttl))
					w.hasKeyAt(0, 1)
					w.ok(guard.Release(w.Context()))
					time.Sleep(delay + time.Second)
					w.isFree()
				})
			})
		}
	}
}

func TestAReleaseWhoseRepliesAreLostIsNoLossAtAQuorum(t *testing.T) {
	onQuorum(t, 3, func(w *quorumWorld) {
		u := w.user()
		guard := w.hold(u.lock)
		w.hasKeyAt(0, 1, 2)
		for _, n := range u.to {
			n.set(first(wire.ReleaseScript, always(loseReply)))
		}

		// The second copy finds no key at any server.
		w.ok(guard.Release(w.Context()))

		w.isFree()
		for server, n := range u.to {
			copies := n.count(wire.ReleaseScript)
			w.check(copies == 2, "server %d has got %d copies of the release", server, copies)
		}
	})
}

func TestAGrantThatComesTooLateDoesNotBlockTheNextAttemptAtAQuorum(t *testing.T) {
	onQuorum(t, 3, func(w *quorumWorld) {
		u := w.connectedUser()
		for _, n := range u.to {
			n.setLatency(time.Millisecond)
		}
		waiter := w.wait(w.Context(), u.lock)
		w.hasKeyAt(0, 1, 2)
		expired := w.value()

		// The process is suspended while the votes are on their way. The keys remain, since they expire in real time.
		w.suspended.Add(int64(ttl))

		guard := w.granted(waiter, time.Second)
		w.check(w.value() != expired, "the waiter has accepted the expired grant")
		w.ok(guard.Release(w.Context()))
		w.isFree()
	})
}

func TestAFailedMinorityDelaysNoCallAndFillsNoMemory(t *testing.T) {
	for _, state := range []string{"dead", "frozen"} {
		t.Run(state, func(t *testing.T) {
			onQuorum(t, 3, func(w *quorumWorld) {
				u := w.connectedUser()
				serverStates[state](u.to[0])
				// Whatever remains of a call refers to the values of its context.
				type value [64]byte
				var values []weak.Pointer[value]
				for range 200 {
					own := new(value)
					values = append(values, weak.Make(own))
					began := time.Now()
					guard, err := u.lock.Acquire(context.WithValue(w.Context(), w, own))
					w.ok(err)
					w.refused(u.lock, ErrBusy)
					w.ok(guard.Extend(w.Context(), ttl))
					w.ok(guard.Release(w.Context()))
					w.check(time.Since(began) == 0, "the calls took %v", time.Since(began))
					time.Sleep(100 * time.Millisecond)
				}
				runtime.GC()
				kept := slices.DeleteFunc(values[:100], func(p weak.Pointer[value]) bool { return p.Value() == nil })
				w.check(len(kept) <= 20, "%d of the first 100 calls are still in memory", len(kept))

				u.to[0].set(nil)
				u.to[0].setDown(false)
				time.Sleep(2 * maxLimit)
				w.hold(u.lock)
				w.hasKeyAt(0, 1, 2)
			})
		})
	}
}

func TestAnIdleClientForgetsWhichServerWasDown(t *testing.T) {
	onQuorum(t, 3, func(w *quorumWorld) {
		u := w.user()
		u.to[0].setDown(true)
		w.ok(u.Ping(w.Context()))
		time.Sleep(time.Minute)
		u.to[0].setDown(false)
		u.to[0].setLatency(time.Millisecond)
		u.to[1].set(silence)
		for _, err := range concurrently(3, func(job int) error {
			_, err := u.Lock(fmt.Sprint(w.key, job), Options{TTL: ttl}).TryAcquire(w.Context())
			return err
		}) {
			w.ok(err)
		}
	})
}

func TestCancellationAndCloseLeaveNoKeyAtAQuorum(t *testing.T) {
	onQuorum(t, 5, func(w *quorumWorld) {
		u := w.connectedUser()
		for _, n := range u.to[1:] {
			n.set(each(wire.CheckedAcquire, heldUpFor(50*time.Millisecond)))
		}
		u.to[4].set(silence)
		_, err := u.lock.Acquire(w.deadline(10 * time.Millisecond))
		w.fails(err, ErrUnavailable, context.DeadlineExceeded)
		w.isFree()

		guard := w.hold(u.lock)
		waiter := w.wait(w.Context(), u.lock)
		// The majority has answered long before this server.
		u.to[3].set(heldUpFor(20 * time.Millisecond))
		w.ok(u.Close())
		w.fails((<-waiter).err, ErrClosed)
		w.fails(guard.Err(), ErrLost)
		w.isFree()
		stacks := make([]byte, 1<<20)
		stacks = stacks[:runtime.Stack(stacks, true)]
		w.check(!strings.Contains(string(stacks), "tenure/internal/quorum"), "a goroutine remains:\n%s", stacks)
	})
}

// testing/quorum/README.md describes the scenarios, which the Rust engine runs too.
func TestQuorumScenarios(t *testing.T) {
	if _, err := os.Stat("../Cargo.toml"); err != nil {
		t.Skip("the scenarios are in the repository, and not in the Go module")
	}
	text, err := os.ReadFile("../testing/quorum/scenarios.txt")
	if err != nil {
		t.Fatal(err)
	}
	scenarios := strings.Split(string(text), "\nscenario ")[1:]
	if len(scenarios) == 0 {
		t.Fatal("testing/quorum has no scenarios")
	}
	for _, scenario := range scenarios {
		lines := strings.Split(strings.TrimSpace(scenario), "\n")
		for _, servers := range []int{3, 5} {
			for minority := range serverStates {
				t.Run(fmt.Sprint(lines[0], "/", servers, "/", minority), func(t *testing.T) {
					onQuorum(t, servers, func(w *quorumWorld) {
						s := newQuorumScenario(w, minority)
						for _, line := range lines[1:] {
							s.run(line)
						}
					})
				})
			}
		}
	}
}

type quorumScenario struct {
	*quorumWorld
	minority string
	// The world's sockets are symbolic links to these, and targets has the server of each link.
	realSockets []string
	targets     []int
	users       []quorumUser
	ttl         time.Duration
	// results are those of the latest calls.
	results []error
}

func newQuorumScenario(w *quorumWorld, minority string) *quorumScenario {
	w.useVirtualServerClock()
	s := &quorumScenario{quorumWorld: w, minority: minority, realSockets: slices.Clone(w.sockets), ttl: 30 * time.Second}
	for i := range w.sockets {
		w.sockets[i] += "-link"
		w.urls[i] += "-link"
	}
	s.moveAddresses([]int{0, 1, 2, 3, 4})
	return s
}

func (s *quorumScenario) run(line string) {
	s.Log(line)
	step, want, _ := strings.Cut(strings.TrimPrefix(line, "expect "), ": ")
	name, argument, _ := strings.Cut(step, " ")
	switch name {
	case "client":
		s.addClient(s.numbers(argument))
	case "addresses":
		s.moveAddresses(s.numbers(argument))
	case "ttl":
		s.ttl = s.seconds(argument)
	case "sleep":
		time.Sleep(s.seconds(argument))
	case "wipe":
		for server := range s.count(argument) {
			s.wipe(server)
		}
	case "occupy":
		for _, admin := range s.admins {
			s.ok(admin.Set(s.Context(), s.key, "theirs", time.Hour).Err())
		}
	case "tries":
		s.expectCalls(s.Context(), (*Lock).TryAcquire, want)
	case "waits":
		s.expectCalls(s.deadline(s.seconds(argument)), (*Lock).Acquire, want)
	case "reason":
		for _, err := range s.results {
			s.mentions(err, want)
		}
	default:
		s.Fatal("unknown step")
	}
}

func (s *quorumScenario) numbers(text string) (numbers []int) {
	for _, word := range strings.Fields(text) {
		number, err := strconv.Atoi(word)
		s.ok(err)
		numbers = append(numbers, number)
	}
	return numbers
}

func (s *quorumScenario) seconds(text string) time.Duration {
	return time.Duration(s.numbers(text)[0]) * time.Second
}

func (s *quorumScenario) count(name string) int {
	all := len(s.sockets)
	spare := 0
	if s.minority == "healthy" {
		spare = all / 2
	}
	count, isKnown := map[string]int{"all": all, "majority": all/2 + 1, "spare": spare, "spare+1": spare + 1}[name]
	s.check(isKnown, "unknown group of servers")
	return count
}

func (s *quorumScenario) addClient(delays []int) {
	// If a first login is cut, the client probes for TLS over a real socket, which would stop the virtual time.
	u := s.connectedUser()
	for address, n := range u.to {
		delay := delays[min(s.targets[address], len(delays)-1)]
		n.set(heldUpFor(time.Duration(delay) * time.Millisecond))
	}
	s.failMinority(u)
	guard, err := u.Lock("warm", Options{}).Acquire(s.deadline(5 * time.Second))
	s.ok(err)
	s.ok(guard.Release(s.Context()))
	time.Sleep(time.Second)
	s.users = append(s.users, u)
}

func (s *quorumScenario) failMinority(u quorumUser) {
	for address, n := range u.to {
		if s.targets[address] > len(u.to)/2 {
			serverStates[s.minority](n)
		}
	}
}

func (s *quorumScenario) moveAddresses(targets []int) {
	s.targets = targets
	for address, link := range s.sockets {
		s.ok(os.RemoveAll(link))
		s.ok(os.Symlink(s.realSockets[targets[address]], link))
	}
	for _, u := range s.users {
		for _, n := range u.to {
			n.set(nil)
			n.setDown(false)
		}
		s.failMinority(u)
	}
}

func (s *quorumScenario) expectCalls(ctx context.Context, call func(*Lock, context.Context) (*Guard, error), want string) {
	guards := make([]*Guard, len(s.users))
	s.results = concurrently(len(s.users), func(i int) (err error) {
		lock := s.users[i].Lock(s.key, Options{TTL: s.ttl, Label: fmt.Sprint("client", i)})
		guards[i], err = call(lock, ctx)
		return err
	})
	var found []string
	for i, err := range s.results {
		switch {
		case err == nil:
			s.ok(guards[i].Release(s.Context()))
			found = append(found, "acquired")
		case errors.Is(err, ErrBusy):
			found = append(found, "busy")
		default:
			s.check(errors.Is(err, ErrUnavailable), "got the error %v", err)
			found = append(found, "unavailable")
		}
	}
	slices.Sort(found)
	s.check(strings.Join(found, " ") == want, "got %v: %v", found, s.results)
	time.Sleep(time.Second)
}

// The Rust engine lacks this: it remembers the server of an address until another one answers there.
func TestServersVoteAfterMovingEvenIfAnOldAddressStaysSilent(t *testing.T) {
	for minority := range serverStates {
		t.Run(minority, func(t *testing.T) {
			onQuorum(t, 3, func(w *quorumWorld) {
				s := newQuorumScenario(w, minority)
				s.run("client 0")
				s.run("addresses 1 2 0")
				s.run("expect waits 5: acquired")
			})
		})
	}
}
