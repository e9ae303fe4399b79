package connect

import (
	"context"
	"errors"
	"net"
	"sync/atomic"
	"time"

	"github.com/redis/go-redis/v9"

	"example.com/tenure/internal/panics"
)

type credentials struct{ username, password string }

type provider = func(context.Context) (username, password string, err error)

// providerIn returns the options' provider that does not stream, or nil if there is none. Like go-redis, it prefers the
// kind that takes a context.
func providerIn(options *redis.Options) provider {
	if options.CredentialsProviderContext != nil || options.CredentialsProvider == nil {
		return options.CredentialsProviderContext
	}
	plain := options.CredentialsProvider
	return func(context.Context) (string, string, error) {
		username, password := plain()
		return username, password, nil
	}
}

// credentialSource chooses the credentials of one link, and shares those that work with later links to its address.
type credentialSource struct {
	endpoint *endpoint
	// lifetime ends when the link is closed.
	lifetime context.Context
	// used has the credentials of the link's latest login. It is nil until then, and without a provider.
	used   atomic.Pointer[credentials]
	origin atomic.Int32
}

// The origins of the credentials with which a link first logs in. Reused ones come from an earlier link, since the
// provider was slow or has failed.
const (
	fromProvider int32 = iota
	reusedAfterDelay
	reusedAfterFailure
)

// choose returns the credentials for a login. It prefers the provider's answer. If the provider is slow or
// fails, it takes the last credentials that have worked, since a lease may depend on this connection.
func (s *credentialSource) choose(ctx context.Context, provide provider) (string, string, error) {
	type outcome struct {
		credentials
		err error
	}
	provided := make(chan outcome, 1)
	go func() {
		var fresh outcome
		defer func() { provided <- fresh }()
		defer panics.Catch("the credentials provider", &fresh.err)
		fresh.username, fresh.password, fresh.err = provide(ctx)
	}()
	timeout := time.NewTimer(providerTimeout)
	defer timeout.Stop()
	for {
		var failure error
		select {
		case fresh := <-provided:
			if fresh.err == nil {
				s.used.Store(&fresh.credentials)
				return fresh.username, fresh.password, nil
			}
			failure = fresh.err
		case <-ctx.Done():
			return "", "", ctx.Err()
		case <-s.lifetime.Done():
			return "", "", net.ErrClosed
		case <-timeout.C:
		}
		if last := s.endpoint.lastLogin.Load(); last != nil {
			origin := reusedAfterDelay
			// Closing the link cancels its provider, which is no fault.
			if failure != nil && !errors.Is(failure, context.Canceled) {
				origin = reusedAfterFailure
				s.warnOfProvider(failure)
			}
			s.used.Store(last)
			s.origin.Store(origin)
			return last.username, last.password, nil
		}
		if failure != nil {
			return "", "", failure
		}
	}
}

// warnOfProvider logs a failure of the provider, after which the link goes on with an earlier login.
func (s *credentialSource) warnOfProvider(cause error) {
	found := diagnosis{"got no new token", "check the credentials provider", renew}
	s.endpoint.connector.warn(&Failure{address: s.endpoint.options.Addr, diagnosis: found, cause: cause})
}

// remember saves the fresh credentials of a link that the server has admitted, for later links.
func (s *credentialSource) remember() {
	if s.origin.Load() == fromProvider {
		s.endpoint.lastLogin.Store(s.used.Load())
	}
}

// forget is called after a refusal that may be due to the credentials, and discards the saved ones if this link has
// used them. It reports whether the link had reused old credentials, in which case fresh ones from the provider may
// succeed.
func (s *credentialSource) forget() bool {
	wasSaved := s.endpoint.lastLogin.CompareAndSwap(s.used.Load(), nil)
	origin := s.origin.Load()
	if wasSaved && origin == reusedAfterFailure {
		// The provider's outage was logged while links could do without it. From now on their logins fail, which is news.
		s.endpoint.connector.rearmWarning()
	}
	return origin != fromProvider
}

// providerTimeout is how long a login waits for the provider before it reuses the last credentials. It is enough for a
// provider that has a token at hand, and a small part of any lease.
const providerTimeout = 20 * time.Millisecond
