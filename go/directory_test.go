package tenure

import (
	"context"
	"fmt"
	"net"
	"slices"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"

	"example.com/tenure/internal/wire"
)

// opinion is what a pretended sentinel says. One without a primary is silent.
type opinion struct {
	primary string
	epoch   int
	group   string
}

// pretendSentinels lets three real servers pass for sentinels.
func (w *world) pretendSentinels(opinions ...opinion) {
	addresses := standIns()
	w.pretend(func(address string, c command) any {
		i := slices.Index(addresses, address)
		if i < 0 || c[0] != "sentinel" {
			return nil
		}
		switch own := opinions[i]; {
		case own.primary == "":
			return unanswered{}
		case c[1] == "master":
			return []any{"config-epoch", fmt.Sprint(own.epoch)}
		case c[1] == "sentinels":
			var peers []any
			for _, peer := range slices.Delete(slices.Clone(addresses), i, i+1) {
				at := hostAndPort(peer)
				peers = append(peers, []any{"ip", at[0], "port", at[1], "runid", own.group + peer})
			}
			return peers
		default:
			return hostAndPort(own.primary)
		}
	})
}

func standIns() []string { return slices.Concat(cluster().Addrs, sentinel().Addrs)[:3] }

// otherPrimary is a server that would grant the locks of the world's own one a second time.
func (w *world) otherPrimary() string {
	asked := w.connect(redis.UniversalOptions{Addrs: sentinel().Addrs[:1]})
	defer asked.Close()
	at, err := asked.Do(w.Context(), "sentinel", "get-master-addr-by-name", sentinel().MasterName).StringSlice()
	w.ok(err)
	return net.JoinHostPort(at[0], at[1])
}

func TestSentinelsCountByEpochAndThenByMajority(t *testing.T) {
	onOneServer(t, func(w *world) {
		w.hold(w.user().lock)
		right := func(epoch int) opinion { return opinion{primary: w.options.Addrs[0], epoch: epoch} }
		wrong := opinion{primary: w.otherPrimary(), epoch: 1}
		stranger := opinion{primary: wrong.primary, epoch: 9, group: "another"}
		silent := opinion{}
		for name, stages := range map[string][][]opinion{
			"one is stale":             {{wrong, right(1), right(1)}},
			"one is ahead":             {{wrong, wrong, wrong}, {wrong, wrong, right(2)}},
			"one hangs":                {{right(1), right(1), silent}},
			"the first hangs later":    {{wrong, wrong, wrong}, {silent, right(2), right(2)}},
			"all hang later":           {{right(1), right(1), right(1)}, {silent, silent, silent}},
			"only a stale one is left": {{right(2), right(2), right(2)}, {wrong, silent, silent}},
			"most were set up anew":    {{wrong, wrong, wrong}, {silent, right(0), right(0)}},
			"an address is reused":     {{right(1), right(1), right(1)}, {right(1), stranger, right(1)}},
		} {
			u := w.userWith(redis.UniversalOptions{Addrs: standIns()[:1], MasterName: "m"}, Options{TTL: ttl})
			w.pretendSentinels(stages[0]...)
			for _, stage := range stages[1:] {
				w.ok(w.hold(w.numbered(u, 0)).Release(w.Context()))
				time.Sleep(time.Second)
				w.pretendSentinels(stage...)
				u.cut()
				u.primary.Refresh()
				time.Sleep(5 * time.Second)
			}
			_, err := u.lock.TryAcquire(w.Context())
			w.mentions(fmt.Sprint(name, ": ", err), ErrBusy.Error())
			w.ok(u.Close())
			w.check(u.primary.PrimariesInUse() == 1, "%s: a former primary is kept", name)
		}
	})
}

func TestANodeOfAnotherClusterGrantsNothing(t *testing.T) {
	runWorld(t, cluster(), func(w *world) {
		u := w.user()
		w.ok(w.hold(u.lock).Release(w.Context()))
		reused := u.primary.PrimaryOf(w.key)
		w.pretend(func(address string, c command) any {
			if address == reused && c[0] == "cluster" {
				return []any{[]any{"0", "16383", append(hostAndPort(reused), "stranger")}}
			}
			return nil
		})
		u.cut()
		_, err := u.lock.TryAcquire(w.Context())
		w.fails(err, ErrUnavailable)
		w.mentions(err, "another cluster")
		w.pretend(nil)
	})
}

func TestAStaleMapIsCorrectedByRedirection(t *testing.T) {
	runWorld(t, cluster(), func(w *world) {
		for _, key := range []string{w.key, "{a}b", "a{}b{c}", "{{a}}", "\xff{"} {
			w.check(int64(wire.KeySlot(key)) == w.admin.ClusterKeySlot(w.Context(), key).Val(), "%q has another slot", key)
		}
		w.pretend(answering("cluster slots", []any{[]any{"0", "16383", hostAndPort(w.options.Addrs[0])}}))
		u := w.user()
		for _, tag := range []string{"{a}", "{b}", "{c}"} {
			w.hold(u.Lock(tag+w.key, Options{}))
		}
		w.check(u.count(wire.AcquireScript) > 3, "nothing was redirected")
	})
}

func TestAFirstWaitOutlastsAMigration(t *testing.T) {
	runWorld(t, cluster(), func(w *world) {
		w.pretend(answering("evalsha", wire.Refusal("TRYAGAIN Multiple keys request during rehashing of slot")))
		waiter := w.wait(w.Context(), w.user().lock)
		time.Sleep(time.Second)
		w.pretend(nil)
		w.granted(waiter, time.Second)
	})
}

func TestATryWaitsForAShortMigrationAndNamesAStuckOne(t *testing.T) {
	runWorld(t, cluster(), func(w *world) {
		migrating := answering("evalsha", wire.Refusal("TRYAGAIN Multiple keys request during rehashing of slot"))
		u := w.user()
		w.pretend(migrating)
		time.AfterFunc(time.Second, func() { w.pretend(nil) })
		guard, err := u.lock.TryAcquire(w.Context())
		w.ok(err)
		w.ok(guard.Release(w.Context()))

		w.pretend(migrating)
		_, err = u.lock.TryAcquire(w.Context())
		w.pretend(nil)
		w.fails(err, ErrUnavailable)
		w.mentions(err, "is migrating this key's slot")
	})
}

func TestARenewalInAMigrationDoesWithoutTheFenceKey(t *testing.T) {
	runWorld(t, cluster(), func(w *world) {
		u := w.user()
		guard := w.hold(u.lock)
		w.pretend(func(_ string, c command) any {
			if c.calls(wire.RenewScript) && c[2] != "1" {
				return wire.Refusal("TRYAGAIN Multiple keys request during rehashing of slot")
			}
			return nil
		})
		renewal := wire.Renew{Keys: u.lock.keys(), Token: guard.release.token, TTL: ttl, WithFence: true}
		result, err := u.primary.Do(w.Context(), renewal, time.Second)
		w.pretend(nil)
		w.ok(err)
		w.check(result.Kind == wire.Renewed && result.Copies == 2, "the result is %+v", result)
	})
}

func TestTheFirstLockAfterIdlenessFollowsASwitchThatWasNotAnnounced(t *testing.T) {
	onOneServer(t, func(w *world) {
		w.hold(w.user().lock)
		before := opinion{primary: w.otherPrimary(), epoch: 1}
		w.pretendSentinels(before, before, before)
		u := w.userWith(redis.UniversalOptions{Addrs: standIns(), MasterName: "m"}, Options{TTL: ttl})
		w.ok(w.hold(w.numbered(u, 0)).Release(w.Context()))
		time.Sleep(5 * time.Second)
		sent := len(u.commands())
		time.Sleep(time.Minute)
		sent = len(u.commands()) - sent
		w.check(sent == 6, "an idle client sent %d commands in a minute", sent)

		after := opinion{primary: w.options.Addrs[0], epoch: 2}
		w.pretendSentinels(after, after, after)
		_, err := u.lock.TryAcquire(w.Context())
		w.fails(err, ErrBusy)
	})
}

func TestOptionsThatDoNotFitTheServersEndTheWait(t *testing.T) {
	runWorld(t, cluster(), func(w *world) {
		owner, err := w.admin.(*redis.ClusterClient).MasterForKey(w.Context(), w.key)
		w.ok(err)
		var other string
		for _, slots := range w.admin.ClusterSlots(w.Context()).Val() {
			if slots.Nodes[0].Addr != owner.Options().Addr {
				other = slots.Nodes[0].Addr
			}
		}
		for advice, options := range map[string]redis.UniversalOptions{
			"with IsClusterMode":      {Addrs: []string{other}},
			"leave out IsClusterMode": {Addrs: oneServer().Addrs, IsClusterMode: true},
			"check MasterName":        {Addrs: sentinel().Addrs, MasterName: "mistyped"},
			"leave out MasterName":    {Addrs: oneServer().Addrs, MasterName: "m"},
		} {
			_, err := w.userWith(options, Options{}).lock.Acquire(w.deadline(time.Minute))
			w.fails(err, ErrInvalid)
			w.mentions(err, advice)
		}
	})
}

func TestAProxyThatClosesAtHelloIsNamed(t *testing.T) {
	onOneServer(t, func(w *world) {
		u := w.user()
		u.set(always(loseReply))
		_, err := u.lock.Acquire(context.Background())
		w.mentions(err, "twemproxy")
	})
}

func TestAReleaseThatAFailoverLosesIsRepeatedAtTheNewPrimary(t *testing.T) {
	onOneServer(t, func(w *world) {
		before := opinion{primary: w.otherPrimary(), epoch: 1}
		w.pretendSentinels(before, before, before)
		u := w.userWith(redis.UniversalOptions{Addrs: standIns(), MasterName: "m"}, Options{TTL: ttl})
		guard := w.hold(u.lock)
		w.ok(w.admin.Set(w.Context(), w.key, guard.release.token, ttl).Err())
		w.ok(guard.Release(w.Context()))

		after := opinion{primary: w.options.Addrs[0], epoch: 2}
		w.pretendSentinels(after, after, after)
		time.Sleep(3 * time.Second)
		w.hold(w.numbered(u, 0))
		w.isFree()
	})
}
