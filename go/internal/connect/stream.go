package connect

// A link follows a StreamingCredentialsProvider by itself. go-redis would take the connection out of its pool for each
// new token, and dial another for the next command. That would end the link, and a lease would then depend on the
// provider although its login is still valid.

import (
	"context"
	"sync/atomic"
	"time"

	"github.com/redis/go-redis/v9/auth"

	"example.com/tenure/internal/panics"
	"example.com/tenure/internal/task"
)

// stream is a link's subscription to a streaming provider.
type stream struct {
	provider auth.StreamingCredentialsProvider
	// lifetime ends when the link is closed.
	lifetime    context.Context
	credentials *credentialSource
	socket      *linkSocket
	// latest has the provider's newest credentials. It is nil before the first.
	latest atomic.Pointer[credentials]
	// pending has the running calls of Subscribe, and the subscriptions that have not ended. It is never shut.
	pending task.Group
}

// provide subscribes until the link is closed, and returns the credentials for its login. It uses only the values of
// ctx, since a login may go on without a slow or failed provider, and then still needs its later tokens.
func (s *stream) provide(ctx context.Context) (username, password string, err error) {
	s.pending.Enter()
	defer s.pending.Leave()
	if err := s.lifetime.Err(); err != nil {
		return "", "", err
	}
	ctx, cancel := context.WithCancel(context.WithoutCancel(ctx))
	context.AfterFunc(s.lifetime, cancel)
	given, err := s.follow(ctx)
	if err != nil {
		s.pending.Enter()
		go s.followLater(ctx)
		return "", "", err
	}
	first, err := s.noteFirst(given)
	if err != nil {
		return "", "", err
	}
	return first.username, first.password, nil
}

// followLater tries to subscribe until that succeeds, or the link is closed.
func (s *stream) followLater(ctx context.Context) {
	defer s.pending.Leave()
	for {
		select {
		case <-s.lifetime.Done():
			return
		case <-time.After(subscribePause):
		}
		given, err := s.follow(ctx)
		if err != nil {
			continue
		}
		if _, err := s.noteFirst(given); err == nil {
			s.credentials.endpoint.connector.rearmWarning()
			s.hangUpIfStale()
		}
		return
	}
}

// follow subscribes until the link is closed, and returns the provider's first credentials.
func (s *stream) follow(ctx context.Context) (_ auth.Credentials, err error) {
	defer panics.Catch("the credentials provider", &err)
	given, unsubscribe, err := s.subscribe(ctx)
	if err != nil {
		return nil, err
	}
	// Unsubscribe on another goroutine than that of Close, since the provider may block. An error has no remedy.
	s.pending.Enter()
	context.AfterFunc(s.lifetime, func() {
		defer s.pending.Leave()
		defer panics.Catch("the credentials provider", new(error))
		_ = unsubscribe()
	})
	return given, nil
}

// noteFirst notes the credentials that Subscribe has returned. It keeps what the provider has pushed meanwhile, which
// is at least as new.
func (s *stream) noteFirst(given auth.Credentials) (*credentials, error) {
	first, err := unpack(given)
	if err == nil {
		s.latest.CompareAndSwap(nil, first)
	}
	return first, err
}

func (s *stream) subscribe(ctx context.Context) (auth.Credentials, auth.UnsubscribeFunc, error) {
	if provider, takesContext := s.provider.(auth.ContextStreamingCredentialsProvider); takesContext {
		return provider.SubscribeWithContext(ctx, s)
	}
	return s.provider.Subscribe(s)
}

// OnNext notes new credentials for the link's next round trip.
func (s *stream) OnNext(pushed auth.Credentials) {
	fresh, err := unpack(pushed)
	if err != nil {
		s.credentials.warnOfProvider(err)
		return
	}
	s.latest.Store(fresh)
	s.hangUpIfStale()
}

// hangUpIfStale ends a link for messages that has new credentials, since it cannot send AUTH. Its owner then subscribes
// again.
func (s *stream) hangUpIfStale() {
	if s.socket.isForMessages.Load() && s.unused() != nil {
		// Closing a TLS connection may block, and the provider has further listeners to call.
		go s.socket.hangUp()
	}
}

// unpack reads what a provider has given, which may be nil or panic.
func unpack(pushed auth.Credentials) (_ *credentials, err error) {
	defer panics.Catch("the credentials provider", &err)
	username, password := pushed.BasicAuth()
	return &credentials{username, password}, nil
}

// OnError does nothing, since the login is valid until the server ends it. The next login reports a provider that still
// fails.
func (*stream) OnError(error) {}

// unused returns the latest credentials if the link has used other ones, and otherwise nil.
func (s *stream) unused() *credentials {
	latest := s.latest.Load()
	used := s.credentials.used.Load()
	if latest == nil || used == nil || *latest == *used {
		return nil
	}
	return latest
}

// awaitEnd waits until the provider's calls and subscriptions have ended, or for [UnsubscribeTimeout].
func (s *stream) awaitEnd() {
	select {
	case <-s.pending.Idle():
	case <-time.After(UnsubscribeTimeout):
	}
}

const (
	// subscribePause is how long a link waits before it asks a failed provider again.
	subscribePause = 250 * time.Millisecond
	// UnsubscribeTimeout is as long as the other waits of a client's Close.
	UnsubscribeTimeout = 2 * time.Second
)
