package tenure

import (
	"context"
	"sync/atomic"
	"testing"
	"time"

	"example.com/tenure/internal/wire"
)

// slowProvider returns the current token after its delay.
type slowProvider struct {
	delay atomic.Int64
	token atomic.Value
}

func (w *world) userWithProvider(options Options) (u user, provider *slowProvider, username string) {
	login := w.account("+@all ~* &*")
	username = login.Username
	provider = &slowProvider{}
	provider.token.Store(password)
	login.Username = ""
	login.Password = ""
	login.CredentialsProviderContext = func(ctx context.Context) (string, string, error) {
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
