package connect

import (
	"context"
	"time"

	"github.com/redis/go-redis/v9"

	"example.com/tenure/internal/wire"
)

// tokenRenewal logs an open link in again with each new token of a streaming provider. Only the goroutine of
// [Link.RoundTrip] changes it.
type tokenRenewal struct {
	endpoint    *endpoint
	credentials *credentialSource
	stream      *stream
	// refused has the credentials that the server has last refused. They are not sent again before retryTime.
	refused   *credentials
	retryTime time.Time
}

// sendIfDue sends AUTH if there are new credentials. It fails only if there is no reply. After a refusal, the connection
// keeps its earlier login and tries again later, since a token may reach the client before the server knows it.
func (r *tokenRenewal) sendIfDue(ctx context.Context, server *redis.Client) error {
	fresh := r.stream.unused()
	if fresh == nil || fresh == r.refused && time.Now().Before(r.retryTime) {
		return nil
	}
	command := redis.NewCmd(ctx, "auth", fresh.username, fresh.password)
	if fresh.username == "" {
		command = redis.NewCmd(ctx, "auth", fresh.password)
	}
	switch err := server.Process(ctx, command); {
	case err == nil:
		r.credentials.used.Store(fresh)
		r.endpoint.lastLogin.Store(fresh)
		r.endpoint.connector.rearmWarning()
	case wire.IsRefusal(err):
		r.refused = fresh
		r.retryTime = time.Now().Add(refusalPause)
		r.endpoint.connector.warn(&Failure{address: r.endpoint.options.Addr, diagnosis: r.endpoint.ofReply(err), cause: err})
	default:
		return err
	}
	return nil
}

// refusalPause is how long a link goes on with its earlier login before it sends a refused token again.
const refusalPause = 100 * time.Millisecond
