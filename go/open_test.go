package tenure

import (
	"context"
	"sync/atomic"
	"testing"

	"github.com/redis/go-redis/v9"
)

// tracingHook connects through the test's network, and counts the scripts that have their caller's values.
type tracingHook struct {
	network *network
	traced  atomic.Int64
}

func (h *tracingHook) DialHook(redis.DialHook) redis.DialHook { return h.network.dial }

func (h *tracingHook) ProcessPipelineHook(next redis.ProcessPipelineHook) redis.ProcessPipelineHook {
	return next
}

func (h *tracingHook) ProcessHook(next redis.ProcessHook) redis.ProcessHook {
	return func(ctx context.Context, cmd redis.Cmder) error {
		if cmd.Name() == "evalsha" && ctx.Value(h) != nil {
			h.traced.Add(1)
		}
		return next(ctx, cmd)
	}
}

func TestAURLGivesTheLoginAndHooksSeeTheCallersValues(t *testing.T) {
	secondDatabase := oneServer()
	secondDatabase.DB = 2
	runWorld(t, secondDatabase, func(w *world) {
		rest := w.account("+@all ~*").Username + ":" + password + "@" + w.options.Addrs[0] + "/2"
		hook := &tracingHook{network: w.newNetwork()}
		client, err := OpenURL("redis://"+rest, WithHooks(func(server *redis.Client) { server.AddHook(hook) }))
		w.ok(err)
		defer client.Close()
		guard, err := client.Lock(w.key, Options{}).TryAcquire(context.WithValue(w.Context(), hook, "span"))
		w.ok(err)
		w.check(w.value() != "", "the lock is elsewhere")
		w.mentions(hook.network.commands()[0], password)
		w.ok(guard.Release(w.Context()))
		w.check(hook.traced.Load() == 2, "the hook has seen %d scripts", hook.traced.Load())

		secure, err := OpenURL("rediss://" + rest + "?replicas=2&batch=no")
		w.ok(err)
		defer secure.Close()
		w.check(secure.options.TLSConfig != nil && secure.replicas == 2 && secure.avoidsBatches, "a setting is lost")
	})
}

func TestABadAddressIsRefusedWithoutItsPassword(t *testing.T) {
	onOneServer(t, func(w *world) {
		host := w.options.Addrs[0]
		good := "redis://app:" + password + "@" + host
		for _, address := range []string{good, password + "@" + host, host + ",password=" + password, password} {
			_, err := Open(redis.UniversalOptions{Addrs: []string{address}})
			w.fails(err, ErrInvalid)
		}
		for _, address := range []string{
			"", host, "x" + good, good + "/x", good + "/-1", good + "," + host, good + "#x",
			good + "?prefix=a", good + "?replicas=-1", good + "?replicas=1&replicas=2", good + "?" + password,
			"redis://app:" + password + "/@" + host, "redis://app:%" + password + "@" + host,
		} {
			_, err := OpenURL(address)
			w.fails(err, ErrInvalid)
		}
	})
}

func TestOpenLikeKeepsOnConnect(t *testing.T) {
	selecting := oneServer()
	selecting.OnConnect = func(ctx context.Context, conn *redis.Conn) error { return conn.Select(ctx, 2).Err() }
	runWorld(t, selecting, func(w *world) {
		w.ok(w.admin.Set(w.Context(), w.key, "theirs", ttl).Err())
		client, err := OpenLike(w.admin)
		w.ok(err)
		defer client.Close()
		_, err = client.Lock(w.key, Options{}).TryAcquire(w.Context())
		w.fails(err, ErrBusy)
	})
}

func TestOpenRefusesWhatItDoesNotOffer(t *testing.T) {
	onOneServer(t, func(w *world) {
		n := w.newNetwork()
		address := w.options.Addrs[0]
		for reason, options := range map[string]redis.UniversalOptions{
			"quorum":     {Addrs: []string{address, address, address}},
			"is missing": {},
			"in Addrs":   {Addrs: []string{""}},
			"database 0": {Addrs: []string{address}, IsClusterMode: true, DB: 1},
		} {
			options.Dialer = n.dial
			options.Password = password
			_, err := Open(options)
			w.fails(err, ErrInvalid)
			w.mentions(err, reason)
		}
		noSlots := func(context.Context) ([]redis.ClusterSlot, error) { return nil, nil }
		for reason, model := range map[string]redis.UniversalClient{
			"Ring":       redis.NewRing(&redis.RingOptions{Dialer: n.dial}),
			"MasterName": redis.NewFailoverClient(&redis.FailoverOptions{SentinelAddrs: []string{address}, Dialer: n.dial}),
			"slots":      redis.NewClusterClient(&redis.ClusterOptions{ClusterSlots: noSlots, Dialer: n.dial}),
		} {
			defer model.Close()
			_, err := OpenLike(model)
			w.fails(err, ErrInvalid)
			w.mentions(err, reason)
		}
		w.check(n.dials == 0, "it has connected")
	})
}

func TestOpenLikeReachesTheServersOfItsModel(t *testing.T) {
	secondDatabase := oneServer()
	secondDatabase.DB = 2
	for _, options := range []redis.UniversalOptions{secondDatabase, cluster()} {
		runWorld(t, options, func(w *world) {
			client, err := OpenLike(w.admin)
			w.ok(err)
			defer client.Close()
			w.hold(client.Lock(w.key, Options{TTL: ttl}))
			w.check(w.value() != "", "the lock is elsewhere")
			w.ok(client.Close())
			w.isFree()
		})
	}
}
