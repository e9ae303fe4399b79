package tenure

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"example.com/tenure/internal/overload"
	"example.com/tenure/internal/task"
	"example.com/tenure/internal/wire"
)

func TestAHolderExcludesOthersUntilItReleases(t *testing.T) {
	everywhere(t, func(w *world) {
		guard := w.hold(w.userWith(w.options, Options{TTL: ttl, Label: "web 1"}).lock)
		w.mentions(w.value(), "@web%201")
		rival := w.user()
		_, err := rival.lock.TryAcquire(w.Context())
		w.fails(err, ErrBusy)
		w.mentions(err, `"web 1"`)

		w.ok(guard.Err())
		w.ok(guard.Release(w.Context()))
		w.isFree()
		w.fails(guard.Err(), ErrLost)
		w.fails(context.Cause(guard.Context()), ErrLost)
		w.check(w.hold(rival.lock).FencingToken() > guard.FencingToken(), "the fencing token has not grown")
	})
}

// serverTime reads the server's real clock, by which keys expire.
func (w *world) serverTime() time.Time {
	w.Helper()
	now, err := w.admin.Time(w.Context()).Result()
	w.ok(err)
	return now
}

// hasTTL checks the TTL that a key has been given since that time of the server.
func (w *world) hasTTL(key string, wanted time.Duration, since time.Time) {
	w.Helper()
	left := w.admin.PTTL(w.Context(), key).Val()
	// The server rounds its clock to milliseconds.
	passed := w.serverTime().Sub(since) + time.Millisecond
	w.check(left <= wanted && left >= wanted-passed, "%s has %v left after %v, want a TTL of %v", key, left, passed, wanted)
}

func TestALockWithoutOptionsHasTheDocumentedDefaults(t *testing.T) {
	onOneServer(t, func(w *world) {
		lock := w.userWith(w.options, Options{}).lock
		began := w.serverTime()
		w.hold(lock)
		w.hasTTL(w.key, 10*time.Second, began)
		w.hasTTL(lock.fence, 10*time.Second+10*time.Minute, began)
		w.check(strings.HasSuffix(w.value(), fmt.Sprint("/", os.Getpid())), "the lock token is %q", w.value())
	})
}

func TestALockHasTheLoggerOfItsClient(t *testing.T) {
	own := slog.New(slog.DiscardHandler)
	for wanted, options := range map[*slog.Logger][]ClientOption{slog.Default(): nil, own: {WithLogger(own)}} {
		client, err := Open(oneServer(), options...)
		if err != nil {
			t.Fatal(err)
		}
		defer client.Close()
		if client.Lock("order", Options{}).Logger() != wanted {
			t.Errorf("with %d options, the lock has another logger", len(options))
		}
	}
}

// On real time and real sockets.
func TestWorkersNeverOverlap(t *testing.T) {
	for name, options := range topologies {
		t.Run(name, func(t *testing.T) {
			key := "order:" + randomHex(12)
			var inside, last atomic.Int64
			work := func(_ context.Context, guard *Guard) error {
				defer inside.Add(-1)
				if inside.Add(1) != 1 || last.Swap(guard.FencingToken()) >= guard.FencingToken() {
					return errors.New("two holders overlap")
				}
				return guard.Extend(t.Context(), ttl)
			}
			var workers task.Group
			for range 3 {
				client, err := Open(options())
				if err != nil {
					t.Fatal(err)
				}
				defer client.Close()
				for range 30 {
					workers.Start(func() {
						if err := client.Lock(key, Options{TTL: ttl}).Run(t.Context(), work); err != nil {
							t.Error(err)
						}
					})
				}
			}
			workers.ShutAndWait()
		})
	}
}

func TestOneLockAcquiredTwiceHasTwoLeases(t *testing.T) {
	everywhere(t, func(w *world) {
		u := w.user()
		earlier := w.hold(u.lock)
		waiter := w.wait(w.Context(), u.lock)
		w.check(len(waiter) == 0, "the second caller does not wait")
		w.ok(earlier.Release(w.Context()))
		later := w.granted(waiter, 0)

		w.ok(earlier.Release(w.Context()))
		w.check(u.count(wire.ReleaseScript) == 1, "a second Release was sent")
		w.ok(later.Release(w.Context()))
	})
}

func TestAReleaseWithACancelledContextFreesTheLock(t *testing.T) {
	everywhere(t, func(w *world) {
		ctx, cancel := context.WithCancel(w.Context())
		guard, err := w.user().lock.Acquire(ctx)
		cancel()
		w.ok(err)
		w.ok(guard.Context().Err())
		w.ok(guard.Release(ctx))
		w.isFree()
	})
}

// callersValue is the key of a value in a context.
type callersValue struct{}

func TestAGuardsContextHasTheValuesOfItsAcquisition(t *testing.T) {
	onOneServer(t, func(w *world) {
		guard, err := w.user().lock.Acquire(context.WithValue(w.Context(), callersValue{}, "ann"))
		w.ok(err)
		w.check(guard.Context().Value(callersValue{}) == "ann", "the value is missing")
	})
}

func TestMinHoldKeepsAReleasedLock(t *testing.T) {
	everywhere(t, func(w *world) {
		u := w.userWith(w.options, Options{TTL: ttl, MinHold: time.Hour})
		guard := w.hold(u.lock)
		time.Sleep(10 * time.Minute)
		w.ok(guard.Release(w.Context()))
		_, err := u.lock.TryAcquire(w.Context())
		w.fails(err, ErrBusy)
		w.mentions(err, "cooling down")
		left := w.admin.PTTL(w.Context(), w.key).Val()
		w.check(left > 49*time.Minute && left <= 50*time.Minute+time.Millisecond, "the key stays for %v", left)
	})
}

func TestALongerHoldThanMinHoldEndsAtItsRelease(t *testing.T) {
	onOneServer(t, func(w *world) {
		guard := w.hold(w.userWith(w.options, Options{TTL: ttl, MinHold: time.Minute}).lock)
		time.Sleep(time.Minute)
		w.ok(guard.Release(w.Context()))
		w.isFree()
	})
}

func TestALostLockGetsNoMinHold(t *testing.T) {
	onOneServer(t, func(w *world) {
		guard := w.hold(w.userWith(w.options, Options{TTL: ttl, MinHold: time.Hour}).lock)
		w.suspended.Add(int64(ttl))
		w.fails(guard.Release(w.Context()), ErrLost)
		w.isFree()
	})
}

func TestBadKeysAndOptionsAreRefusedWithNothingSent(t *testing.T) {
	runWorld(t, cluster(), func(w *world) {
		u := w.user()
		refuses := func(key string, options Options, reason string) {
			w.Helper()
			lock := u.Lock(key, options)
			_, tried := lock.TryAcquire(w.Context())
			// If the attempt is granted by mistake, a wait without a deadline would hang.
			ran := lock.Run(w.deadline(time.Second), func(context.Context, *Guard) error { return nil })
			for _, err := range []error{tried, ran} {
				w.fails(err, ErrInvalid)
				w.mentions(err, reason)
			}
		}
		for _, key := range []string{
			"{a}:tenure.fence", "{a}:tenure.queue", "{a}:tenure.shares", "{a}:tenure.run.last",
			"{a}:7:tenure:fence", "{a}:7:tenure:run.last", "tenure:marker", "tenure:{tenure:marker}:receipt",
			"{a}:tenure.commit.1f", "{a}:7:tenure:commit.1f",
		} {
			refuses(key, Options{}, "its own data")
		}
		refuses("", Options{}, "empty")
		refuses(strings.Repeat("k", maxKeyBytes+1), Options{}, "maximum")
		refuses("a{}b", Options{}, "hash tag")
		refuses(w.key, Options{TTL: -time.Second}, "TTL")
		refuses(w.key, Options{TTL: 10}, "TTL")
		refuses(w.key, Options{TTL: minTTL - 1}, "TTL")
		refuses(w.key, Options{TTL: maxSpan + 1}, "TTL")
		refuses(w.key, Options{MinHold: -1}, "MinHold")
		refuses(w.key, Options{MinHold: maxSpan + 1}, "MinHold")
		refuses(w.key, Options{MaxHold: -1}, "MaxHold")
		refuses(w.key, Options{MaxHold: maxSpan + 1}, "MaxHold")
		refuses(w.key, Options{MinHold: time.Hour, MaxHold: time.Minute}, "at most MaxHold")
		refuses(w.key, Options{Label: strings.Repeat("x", wire.MaxLabelBytes+1)}, "label")
		_, err := u.lock.Acquire(w.deadline(0))
		w.fails(err, ErrUnavailable, context.DeadlineExceeded)
		w.check(u.dials == 0, "it has connected")

		w.fails(w.hold(u.lock).Extend(w.Context(), 0), ErrInvalid)
		w.check(u.count(wire.RenewScript) == 0, "a bad extension was sent")
	})
}

func TestTheLimitsThemselvesAreAccepted(t *testing.T) {
	runWorld(t, cluster(), func(w *world) {
		options := Options{TTL: maxSpan, MaxHold: maxSpan, Label: strings.Repeat("%", wire.MaxLabelBytes)}
		for _, key := range []string{"{" + w.key + "}:7", w.key + "{ \xff\n"} {
			guard := w.hold(w.user().Lock(key, options))
			w.ok(guard.Extend(w.Context(), minTTL))
			w.ok(guard.Release(w.Context()))
		}
	})
}

func TestDataAtTheKeysOfALockIsReportedAndKept(t *testing.T) {
	onOneServer(t, func(w *world) {
		lock := w.user().lock
		for key, kind := range map[string]error{lock.key: ErrInvalid, lock.fence: ErrUnavailable} {
			w.ok(w.admin.LPush(w.Context(), key, "data").Err())
			_, err := lock.Acquire(w.deadline(time.Second))
			w.fails(err, kind)
			w.mentions(err, key)
			w.check(w.admin.LPop(w.Context(), key).Val() == "data", "the data is gone")
		}
	})
}

func TestAKeyWithoutATTLIsNamedInTheErrorAndOnceInTheLog(t *testing.T) {
	onOneServer(t, func(w *world) {
		w.ok(w.admin.Set(w.Context(), w.key, "100", 0).Err())
		defer w.admin.Del(w.Context(), w.key)
		u := w.user()
		_, err := u.lock.Acquire(w.deadline(time.Second))
		w.fails(err, ErrBusy, context.DeadlineExceeded)
		w.mentions(err, "the key has no TTL")
		w.check(strings.Count(w.logged(), "without a TTL") == 1, "the log is %q", w.logged())

		_, err = u.lock.TryAcquire(w.Context())
		w.fails(err, ErrBusy)
		w.mentions(err, "the key has no TTL")

		w.ok(w.admin.PExpire(w.Context(), w.key, ttl).Err())
		_, err = u.lock.TryAcquire(w.Context())
		w.check(!strings.Contains(err.Error(), "TTL"), "the error is %q", err)
		w.check(strings.Count(w.logged(), "without a TTL") == 1, "the log is %q", w.logged())
	})
}

func TestALockInsideItselfNamesThisClient(t *testing.T) {
	namesThisClient := func(w *world, lock *Lock) {
		w.Helper()
		_, waited := lock.Acquire(w.deadline(time.Second))
		w.fails(waited, ErrBusy, context.DeadlineExceeded)
		_, tried := lock.TryAcquire(w.Context())
		w.fails(tried, ErrBusy)
		for _, err := range []error{waited, tried} {
			w.mentions(err, "this client itself holds the lock")
			w.mentions(err, "not re-entrant")
		}
	}
	onOneServer(t, func(w *world) {
		u := w.user()
		first := w.hold(u.lock)
		namesThisClient(w, u.lock)
		namesThisClient(w, u.lock.Reader())

		waiter := w.wait(w.Context(), u.lock)
		w.ok(first.Release(w.Context()))
		handedOver := w.granted(waiter, 0)
		namesThisClient(w, u.lock)

		token, err := handedOver.Detach(w.Context())
		w.ok(err)
		_, err = u.lock.Resume(w.Context(), token)
		w.ok(err)
		namesThisClient(w, u.lock)
	})
	onQuorum(t, 3, func(w *quorumWorld) {
		u := w.user()
		w.hold(u.lock)
		namesThisClient(w.world, u.lock)
	})
}

func TestAClientWhoseLeaseHasEndedIsNotNamedAsTheHolder(t *testing.T) {
	onOneServer(t, func(w *world) {
		u := w.user()
		w.ok(w.hold(u.lock).Release(w.Context()))
		lost := w.hold(u.lock)
		w.ok(w.admin.Del(w.Context(), w.key).Err())
		w.fails(lost.Extend(w.Context(), ttl), ErrLost)
		// Both clients have the same label.
		w.hold(w.user().lock)
		_, err := u.lock.TryAcquire(w.Context())
		w.mentions(err, "another client holds the lock")
	})
	// The key outlasts the lease, and still has this client's lock token.
	onOneServer(t, func(w *world) {
		lock := w.userWith(w.options, Options{TTL: ttl, MaxHold: time.Second}).lock
		<-w.hold(lock).Context().Done()
		w.namesAnotherClient(lock)
	})
}

func (w *world) namesAnotherClient(lock *Lock) {
	w.Helper()
	_, tried := lock.TryAcquire(w.Context())
	w.mentions(tried, "another client holds the lock")
	_, waited := lock.Acquire(w.deadline(time.Second))
	w.mentions(waited, "another client holds the lock")
}

func TestAClientThatHasYetToNoticeItsLossNamesTheRival(t *testing.T) {
	everywhere(t, func(w *world) {
		u := w.user()
		guard := w.hold(u.lock)
		w.ok(w.admin.Del(w.Context(), w.key).Err())
		w.hold(w.user().lock)
		w.namesAnotherClient(u.lock)
		w.ok(guard.Err())
	})
	onQuorum(t, 3, func(w *quorumWorld) {
		u := w.user()
		guard := w.hold(u.lock)
		w.expire(0, 1, 2)
		w.hold(w.user().lock)
		w.namesAnotherClient(u.lock)
		w.ok(guard.Err())
	})
}

func TestAClientWithOneOfSeveralSharesIsNotNamedAsTheHolder(t *testing.T) {
	onOneServer(t, func(w *world) {
		u := w.user()
		w.hold(u.lock.Reader())
		w.hold(w.user().lock.Reader())
		w.namesAnotherClient(u.lock)
	})
	// Callers that have sent nothing get the error that their local queue has noted at its last grant.
	onOneServer(t, func(w *world) {
		rival := w.user().lock.Permits(1, 2)
		w.hold(rival)
		leaving := w.hold(rival)
		ctx, cancel := context.WithCancel(w.Context())
		waiters := w.waitAll(ctx, w.user().lock.Permits(1, 2), 3*overload.Crowd)
		w.ok(leaving.Release(w.Context()))
		w.granted(waiters[0], 0)
		synctest.Wait()
		cancel()
		for _, waiter := range waiters[1:] {
			w.mentions((<-waiter).err, "another client holds the lock: readers or permit holders")
		}
	})
}

func TestCloseEndsEachGuardOfALockTokenThatWasResumedTwice(t *testing.T) {
	onOneServer(t, func(w *world) {
		u := w.user()
		token, err := w.hold(u.lock).Detach(w.Context())
		w.ok(err)
		var guards []*Guard
		for range 3 {
			guard, err := u.lock.Resume(w.Context(), token)
			w.ok(err)
			guards = append(guards, guard)
		}
		_, err = guards[1].Detach(w.Context())
		w.ok(err)
		w.ok(u.Close())
		w.mentions(guards[0].Err(), "the client was closed")
		w.mentions(guards[2].Err(), "the client was closed")
		w.check(!u.isInUse(), "the client still has a guard")
	})
}
