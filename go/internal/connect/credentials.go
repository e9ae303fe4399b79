package connect

import (
	"context"
	"sync/atomic"
	"time"

	"github.com/redis/go-redis/v9"
)

type credentials struct{ username, password string }

type provider = func(context.Context) (username, password string, err error)

// providerOf is nil unless go-redis would call a function for each login.
func providerOf(options *redis.Options) provider {
	if options.StreamingCredentialsProvider != nil {
		return nil
	}
	if options.CredentialsProviderContext != nil || options.CredentialsProvider == nil {
		return options.CredentialsProviderContext
	}
	plain := options.CredentialsProvider
	return func(context.Context) (string, string, error) {
		username, password := plain()
		return username, password, nil
	}
}

// loginChoice is the credentials that one link has used.
type loginChoice struct {
	used atomic.Pointer[credentials]
	// isReused says that they are those of an earlier link.
	isReused atomic.Bool
}

// credentialsFrom prefers what the provider returns. If that is slow, it takes the last login that has worked,
// since a lease may depend on this connection.
func (l *Link) credentialsFrom(ctx context.Context, provide provider) (string, string, error) {
	type outcome struct {
		credentials
		err error
	}
	provided := make(chan outcome, 1)
	go func() {
		username, password, err := provide(ctx)
		provided <- outcome{credentials{username, password}, err}
	}()
	timeout := time.NewTimer(providerTimeout)
	defer timeout.Stop()
	for {
		select {
		case fresh := <-provided:
			l.login.used.Store(&fresh.credentials)
			return fresh.username, fresh.password, fresh.err
		case <-ctx.Done():
			return "", "", ctx.Err()
		case <-timeout.C:
		}
		if last := l.endpoint.lastLogin.Load(); last != nil {
			l.login.used.Store(last)
			l.login.isReused.Store(true)
			return last.username, last.password, nil
		}
	}
}

// rememberLogin is for a link that the server has admitted.
func (l *Link) rememberLogin() {
	if !l.login.isReused.Load() {
		l.endpoint.lastLogin.Store(l.login.used.Load())
	}
}

// forgetLogin is for a link that the server has refused. It reports whether the provider's answer may do better.
func (l *Link) forgetLogin() bool {
	l.endpoint.lastLogin.CompareAndSwap(l.login.used.Load(), nil)
	return l.login.isReused.Load()
}

// providerTimeout is enough for a provider that has a token at hand, and a small part of any lease.
const providerTimeout = 20 * time.Millisecond
