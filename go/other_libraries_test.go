package tenure

import (
	"strings"
	"testing"
	"time"

	"example.com/tenure/internal/wire"
)

// restBeforeTurn is the time from the last hand-over to the turn that it has planned for other libraries.
func (w *world) restBeforeTurn() time.Duration {
	w.Helper()
	handedOver, err := w.admin.Get(w.Context(), wire.FenceKey(w.key)).Int64()
	w.ok(err)
	entries, err := w.admin.ZRangeWithScores(w.Context(), wire.QueueKey(w.key), 0, -1).Result()
	w.ok(err)
	for _, entry := range entries {
		if strings.HasPrefix(entry.Member.(string), strings.Repeat("0", 32)) {
			return time.Duration(int64(entry.Score)-handedOver) * time.Microsecond
		}
	}
	w.Fatalf("no turn is planned in %v", entries)
	return 0
}

// Each hand-over follows the client that causes it: by a release, or by an attempt that finds the lock free.
func TestOtherLibrariesGetAnEarlyTurnFromEachKindOfRequest(t *testing.T) {
	queueUp := func(w *world) {
		w.wait(w.Context(), w.user().lock)
		w.wait(w.Context(), w.user().lock)
	}
	expire := func(w *world) {
		w.hold(w.user().lock)
		queueUp(w)
		w.ok(w.admin.Del(w.Context(), w.key).Err())
	}
	release := func(w *world, lock *Lock) {
		guard := w.hold(lock)
		queueUp(w)
		w.ok(guard.Release(w.Context()))
	}
	try := func(w *world, lock *Lock) {
		expire(w)
		_, err := lock.TryAcquire(w.Context())
		w.fails(err, ErrBusy)
	}
	// Its batch must not mix with that of the locks which have the other value.
	beside := func(u user, i int) *Lock {
		options := u.lock.options
		options.OtherLibraries = options.OtherLibraries == (i%2 == 0)
		return u.Lock(u.lock.key+randomHex(8), options)
	}
	handOvers := map[string]func(*world, user){
		"release":          func(w *world, u user) { release(w, u.lock) },
		"attempt":          func(w *world, u user) { try(w, u.lock) },
		"reader's release": func(w *world, u user) { release(w, u.lock.Reader()) },
		"reader's attempt": func(w *world, u user) { try(w, u.lock.Reader()) },
		"set's release": func(w *world, u user) {
			guard := w.holdSet(SetOf(u.lock, beside(u, 0)))
			queueUp(w)
			w.ok(guard.Release(w.Context()))
		},
		"batch of releases": func(w *world, u user) {
			guards := []*Guard{w.hold(u.lock)}
			for i := range 6 {
				guards = append(guards, w.hold(beside(u, i)))
			}
			queueUp(w)
			w.together(u, len(guards), func(i int) { _ = guards[i].Release(w.Context()) })
			w.check(u.count(wire.ReleaseBatchScript) >= 2, "the two values have not had a batch each")
		},
		"batch of attempts": func(w *world, u user) {
			locks := []*Lock{u.lock}
			for i := range 6 {
				locks = append(locks, beside(u, i))
			}
			expire(w)
			w.together(u, len(locks), func(i int) { _, _ = locks[i].TryAcquire(w.Context()) })
			w.check(u.count(wire.AcquireBatchScript) >= 2, "the two values have not had a batch each")
		},
	}
	for name, handOver := range handOvers {
		for _, arePresent := range []bool{false, true} {
			onOneServer(t, func(w *world) {
				server := w.options
				server.MaxActiveConns = 1
				handOver(w, w.userWith(server, Options{TTL: ttl, OtherLibraries: arePresent}))
				// It is about 100 ms with the option, and 20 s without.
				rest := w.restBeforeTurn()
				w.check(rest < 10*time.Second == arePresent, "%s, with %v: the turn comes after %v", name, arePresent, rest)
			})
		}
	}
}
