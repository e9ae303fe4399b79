package connect

// The network connection under a link: its dial, and what its closing does with unsent bytes.

import (
	"context"
	"net"
	"sync/atomic"
	"time"

	"github.com/redis/go-redis/v9"
)

// DialPause is how long a link waits after a failed dial before it reports the failure. Whatever retries then dials at
// most ten times a second, and delays nobody else's dial. go-redis logs each failed one.
const DialPause = 100 * time.Millisecond

// linkSocket is the network connection that go-redis dials for a link.
type linkSocket struct {
	// conn is the latest connection that go-redis has dialed. It is nil before the first.
	conn atomic.Pointer[net.Conn]
	// isForMessages says that the link has a subscription.
	isForMessages atomic.Bool
	// awaitsReply says that the last command has had no reply.
	awaitsReply atomic.Bool
	// hasDialFailed says that a dial for the current command has failed. That may be a second dial, which go-redis makes
	// when it finds the connection closed. The pause after it lets a restarting server come back before the resend.
	hasDialFailed atomic.Bool
}

// dial opens the connection with the next hook of go-redis, and keeps it for [linkSocket.hangUp].
func (s *linkSocket) dial(ctx context.Context, next redis.DialHook, network, address string) (net.Conn, error) {
	// Refuse a second dial for a subscription. go-redis would redial before it reports the failure, while holding a mutex
	// that Close needs. Other links refuse a second connection in [login.finish] instead, since go-redis would log a failed
	// dial for them.
	if s.isForMessages.Load() && s.conn.Load() != nil {
		return nil, ErrReconnected
	}
	conn, err := next(ctx, network, address)
	s.hasDialFailed.Store(err != nil)
	if err != nil {
		return conn, err
	}
	if !s.isForMessages.Load() {
		// Make the socket discard its unsent bytes when it is closed. Set that now and not in Close, since go-redis closes
		// the socket itself when a request times out.
		setLinger(conn, discardUnsent)
	}
	conn = closingOnce(conn)
	s.conn.Store(&conn)
	if ctx.Err() != nil {
		// The context has ended during the dial. A HangUp at that time may have found no connection yet, so repeat it.
		s.hangUp()
	}
	return conn, nil
}

// endRoundTrip records whether all commands have had a reply, and waits for [DialPause] if a dial for them has failed.
func (s *linkSocket) endRoundTrip(ctx context.Context, isAnswered bool) {
	s.awaitsReply.Store(!isAnswered)
	if !s.hasDialFailed.Swap(false) {
		return
	}
	select {
	case <-ctx.Done():
	case <-time.After(DialPause):
	}
}

// prepareClose lets the kernel deliver the unsent bytes after the close, unless they may belong to an abandoned command.
func (s *linkSocket) prepareClose() {
	if conn := s.conn.Load(); conn != nil && !s.awaitsReply.Load() {
		setLinger(*conn, deliverUnsent)
	}
}

func (s *linkSocket) hangUp() {
	if conn := s.conn.Load(); conn != nil {
		_ = (*conn).Close()
	}
}
