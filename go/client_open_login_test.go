package tenure

import (
	"context"
	"errors"
	"fmt"
	"os"
	"regexp"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"
	"github.com/redis/go-redis/v9/auth"

	"example.com/tenure/internal/wire"
)

// documentedRules returns the rules of a user in docs/acl.md.
func (w *world) documentedRules(name string) string {
	page, err := os.ReadFile("../docs/acl.md")
	w.ok(err)
	_, rest, isThere := strings.Cut(string(page), "ACL SETUSER "+name+" on >password")
	w.check(isThere, "docs/acl.md has no user %s", name)
	rules, _, _ := strings.Cut(rest, "```")
	// The keys of these tests have another prefix than those of the manual.
	return strings.ReplaceAll(rules, "lock:", "order:")
}

// account creates a user on all servers, and returns its login.
func (w *world) account(rules string) redis.UniversalOptions {
	login := w.options
	login.Username = "app-" + randomHex(8)
	login.Password = password
	words := append([]string{"on", ">" + password}, strings.Fields(rules)...)
	create := func(ctx context.Context, server *redis.Client) error {
		return server.ACLSetUser(ctx, login.Username, words...).Err()
	}
	w.onEachPrimary(create)
	return login
}

func (w *world) onEachPrimary(do func(context.Context, *redis.Client) error) {
	w.Helper()
	if cluster, isCluster := w.admin.(*redis.ClusterClient); isCluster {
		w.ok(cluster.ForEachMaster(w.Context(), do))
		return
	}
	w.ok(do(w.Context(), w.admin.(*redis.Client)))
}

// handOver lets a user wait for some seconds, and then get the lock within the given time.
func (w *world) handOver(login redis.UniversalOptions, within time.Duration) {
	w.Helper()
	guard := w.hold(w.userWith(login, Options{TTL: ttl}).lock)
	waiter := w.wait(w.Context(), w.userWith(login, Options{TTL: ttl}).lock)
	time.Sleep(3500 * time.Millisecond)
	w.ok(guard.Extend(w.Context(), ttl))
	w.ok(guard.Release(w.Context()))
	w.ok(w.granted(waiter, within).Release(w.Context()))
	w.isFree()
}

// useTheDataOfTheRecipe sends each command of the manual's sale.
func (w *world) useTheDataOfTheRecipe(client *Client) {
	w.Helper()
	ctx := w.Context()
	stock := "stock:" + randomHex(8)
	orders := "{" + stock + "}:orders"
	guard := w.hold(client.Lock("order:{"+stock+"}:lock", Options{TTL: ttl}))
	w.ok(guard.Data().Commit(ctx, func(p redis.Pipeliner) {
		p.Set(ctx, stock, 1, 0)
		p.SAdd(ctx, orders, "a")
	}))
	w.ok(guard.Data().Read(ctx, "SISMEMBER", orders, "a").Err())
	w.ok(guard.Data().Read(ctx, "SMISMEMBER", orders, "a", "b").Err())
	w.ok(guard.Data().Read(ctx, "GET", stock).Err())
	w.ok(guard.Release(ctx))
	_, err := guard.lock.Update(ctx, [][]any{{"GET", stock}}, firstText)
	w.ok(err)
}

func TestTheDocumentedPermissionsSuffice(t *testing.T) {
	everywhere(t, func(w *world) {
		rules := w.documentedRules("app")
		if w.options.IsClusterMode {
			rules += " +cluster|slots +cluster|shards +asking"
		}
		login := w.account(rules)
		w.handOver(login, 0)
		u := w.userWith(login, Options{TTL: ttl})
		w.useEachKindOfLock(u)
		w.ok(u.Ping(w.Context()))
		w.useTheDataOfTheRecipe(u.Client)
		w.hold(u.lock.Reader())
		w.inspect(u.lock)
		w.check(w.logged() == "", "it has logged %s", w.logged())
		w.onEachPrimary(func(ctx context.Context, server *redis.Client) error {
			denials, err := server.Do(ctx, "acl", "log", 100).Slice()
			for _, denial := range denials {
				if strings.Contains(fmt.Sprint(denial), login.Username) {
					return fmt.Errorf("the server has denied %v", denial)
				}
			}
			return err
		})
	})
}

func TestAUserWithoutChannelsPolls(t *testing.T) {
	onOneServer(t, func(w *world) {
		w.handOver(w.account(w.documentedRules("poller")), shortPoll)
		w.check(strings.Count(w.logged(), "waiters poll") == 1, "it keeps subscribing: %s", w.logged())
	})
}

func TestEvalshaIsOptional(t *testing.T) {
	onOneServer(t, func(w *world) { w.handOver(w.account(w.documentedRules("app")+" -evalsha"), 0) })
}

func TestAMissingPermissionEndsTheWaitBeforeAnyGrant(t *testing.T) {
	onOneServer(t, func(w *world) {
		login := w.account(w.documentedRules("app") + " -pexpire")
		_, err := w.userWith(login, Options{}).lock.Acquire(w.deadline(time.Second))
		w.fails(err, ErrUnavailable)
		w.mentions(err, "pexpire")
		w.isFree()
	})
}

func TestARefusedUndoIsNotLoggedAsUnanswered(t *testing.T) {
	onOneServer(t, func(w *world) {
		u := w.userWith(w.account("+@all ~another:*"), Options{})
		_, err := u.lock.TryAcquire(w.Context())
		w.fails(err, ErrUnavailable)
		w.mentions(err, "NOPERM")
		w.ok(u.Close())
		w.mentions(w.logged(), "the server has refused a release")
		w.check(!strings.Contains(w.logged(), "not answered"), "it has logged %s", w.logged())
	})
}

func TestAWrongPasswordEndsTheWaitAndIsNotTold(t *testing.T) {
	onOneServer(t, func(w *world) {
		login := w.account("+@all")
		login.Password += "es"
		u := w.userWith(login, Options{})
		_, err := u.lock.Acquire(w.deadline(time.Second))
		w.fails(err, ErrUnavailable)
		w.mentions(err, "WRONGPASS")
		w.ok(u.Close())
	})
}

func TestAnUnknownCommandIsReportedWithoutItsArguments(t *testing.T) {
	onOneServer(t, func(w *world) {
		w.pretend(answering("eval", wire.Refusal("ERR unknown command 'eval', with args beginning with: '"+password+"'")))
		_, err := w.user().lock.Acquire(w.deadline(time.Second))
		w.fails(err, ErrUnavailable)
		w.mentions(err, "unknown command")
		w.check(!strings.Contains(err.Error(), "with args"), "it quotes the arguments: %v", err)
	})
}

// slowProvider returns the current token after its delay, or else its failure.
type slowProvider struct {
	delay   atomic.Int64
	token   atomic.Value
	failure atomic.Pointer[error]
}

func (w *world) userWithProvider(options Options) (u user, provider *slowProvider, username string) {
	login := w.account("+@all ~* &*")
	username = login.Username
	provider = &slowProvider{}
	provider.token.Store(password)
	login.Username = ""
	login.Password = ""
	login.CredentialsProviderContext = func(ctx context.Context) (string, string, error) {
		if failure := provider.failure.Load(); failure != nil {
			return "", "", *failure
		}
		select {
		case <-time.After(time.Duration(provider.delay.Load())):
			return username, provider.token.Load().(string), nil
		case <-ctx.Done():
			return "", "", ctx.Err()
		}
	}
	return w.userWith(login, options), provider, username
}

func TestAReconnectionDoesNotWaitForASlowProvider(t *testing.T) {
	onOneServer(t, func(w *world) {
		u, provider, _ := w.userWithProvider(Options{TTL: ttl})
		guard := w.hold(u.lock)
		provider.delay.Store(int64(time.Hour))
		u.cut()
		time.Sleep(2 * ttl)
		w.ok(guard.Err())
	})
}

func TestAfterARefusalOfTheLastLoginTheProviderIsAwaited(t *testing.T) {
	onOneServer(t, func(w *world) {
		u, provider, username := w.userWithProvider(Options{TTL: ttl})
		guard := w.hold(u.lock)
		provider.delay.Store(int64(time.Second))
		provider.token.Store(password + "es")
		w.ok(w.admin.ACLSetUser(w.Context(), username, "resetpass", ">"+password+"es").Err())
		u.cut()
		w.ok(guard.Release(w.Context()))
		w.check(w.logged() == "", "it has logged %s", w.logged())
	})
}

func TestALeaseOutlastsAReconnectionWhileTheProviderFails(t *testing.T) {
	for failure, isLogged := range map[error]bool{errors.New("the vault is sealed"): true, context.Canceled: false} {
		onOneServer(t, func(w *world) {
			u, provider, _ := w.userWithProvider(Options{TTL: ttl})
			guard := w.hold(u.lock)
			provider.failure.Store(&failure)
			u.cut()
			time.Sleep(2 * ttl)
			w.ok(guard.Err())
			w.check(strings.Contains(w.logged(), failure.Error()) == isLogged, "it has logged %q", w.logged())
		})
	}
}

func TestEachOutageOfTheProviderIsLoggedOnce(t *testing.T) {
	onOneServer(t, func(w *world) {
		u, provider, _ := w.userWithProvider(Options{TTL: ttl})
		w.hold(u.lock)
		sealed := errors.New("the vault is sealed")
		for _, failure := range []*error{&sealed, &sealed, nil, &sealed} {
			provider.failure.Store(failure)
			u.cut()
			time.Sleep(2 * ttl)
		}
		w.check(strings.Count(w.logged(), sealed.Error()) == 2, "it has logged %q", w.logged())
	})
}

func TestTheEndOfTheLastLoginIsLoggedDuringAnOutageOfTheProvider(t *testing.T) {
	onOneServer(t, func(w *world) {
		u, provider, username := w.userWithProvider(Options{TTL: ttl})
		w.hold(u.lock)
		provider.failure.Store(new(errors.New("the vault is sealed")))
		u.cut()
		time.Sleep(2 * ttl)

		w.ok(w.admin.ACLSetUser(w.Context(), username, "resetpass", ">"+password+"es").Err())
		u.cut()
		time.Sleep(2 * ttl)

		for _, what := range []string{"got no new token", "got no login"} {
			warning := regexp.MustCompile("a login failed.*" + what)
			w.check(len(warning.FindAllString(w.logged(), -1)) == 1, "it has logged %q", w.logged())
		}
	})
}

func TestAfterARefusalOfTheLastLoginTheProvidersErrorIsReturned(t *testing.T) {
	onOneServer(t, func(w *world) {
		u, provider, username := w.userWithProvider(Options{TTL: ttl})
		w.ok(w.hold(u.lock).Release(w.Context()))
		provider.failure.Store(new(errors.New("the vault is sealed")))
		w.ok(w.admin.ACLSetUser(w.Context(), username, "resetpass", ">"+password+"es").Err())
		u.cut()
		_, err := u.lock.Acquire(w.deadline(time.Second))
		w.fails(err, ErrUnavailable, context.DeadlineExceeded)
		w.mentions(err, "the vault is sealed")

		provider.token.Store(password + "es")
		provider.failure.Store(nil)
		w.hold(u.lock)
	})
}

func TestAWaitWithoutADeadlineOutlastsASlowFirstToken(t *testing.T) {
	for _, delay := range []time.Duration{3 * time.Second, 10 * time.Second} {
		onOneServer(t, func(w *world) {
			u, provider, _ := w.userWithProvider(Options{TTL: ttl})
			provider.delay.Store(int64(delay))
			_, err := u.lock.Acquire(context.Background())
			w.ok(err)
		})
	}
}

func TestCloseHasNothingToWaitForAfterNOAUTH(t *testing.T) {
	for _, refused := range []string{"", "eval"} {
		onOneServer(t, func(w *world) {
			w.pretend(answering(refused, wire.Refusal("NOAUTH Authentication required.")))
			u := w.user()
			_, err := u.lock.Acquire(w.deadline(time.Second))
			w.mentions(err, "NOAUTH")
			w.ok(u.Close())
		})
	}
}

// slowStream is a streaming provider that takes its time to unsubscribe.
type slowStream struct {
	username      string
	subscriptions atomic.Int64
}

func (s *slowStream) Subscribe(auth.CredentialsListener) (auth.Credentials, auth.UnsubscribeFunc, error) {
	s.subscriptions.Add(1)
	return auth.NewBasicCredentials(s.username, password), func() error {
		time.Sleep(time.Second)
		s.subscriptions.Add(-1)
		return nil
	}, nil
}

func TestCloseReturnsOnceItHasUnsubscribedFromTheProvider(t *testing.T) {
	onOneServer(t, func(w *world) {
		provider := &slowStream{username: w.account("+@all ~* &*").Username}
		login := w.options
		login.StreamingCredentialsProvider = provider
		u := w.userWith(login, Options{TTL: ttl})
		w.hold(u.lock)
		time.Sleep(ttl)
		w.check(provider.subscriptions.Load() > 0, "it has not subscribed")

		w.ok(u.Close())

		w.check(provider.subscriptions.Load() == 0, "%d subscriptions are left", provider.subscriptions.Load())
	})
}
