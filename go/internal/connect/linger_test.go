package connect

import (
	"context"
	"io"
	"log/slog"
	"net"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"
)

// lingering records its settings, and hides the socket as TLS does.
type lingering struct {
	net.Conn
	mu      sync.Mutex
	seconds []int
}

func (c *lingering) SetLinger(seconds int) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.seconds = append(c.seconds, seconds)
	return nil
}

type wrapped struct{ net.Conn }

func (c wrapped) NetConn() net.Conn { return c.Conn }

func TestAConnectionWithAnUnansweredCommandDiscardsWhatItHasNotSent(t *testing.T) {
	ours, theirs := net.Pipe()
	socket := &lingering{Conn: ours}
	dial := func(context.Context, string, string) (net.Conn, error) { return wrapped{socket}, nil }
	settings := Settings{Options: redis.Options{Dialer: dial}, Logger: slog.New(slog.DiscardHandler), Timeout: time.Hour}
	link := NewConnector(settings).NewLink("server:6379")
	ended := make(chan error)
	go func() { ended <- link.RoundTrip(t.Context(), redis.NewCmd(t.Context(), "PING")) }()
	if _, err := io.ReadFull(theirs, make([]byte, 1)); err != nil {
		t.Fatal(err)
	}

	link.Close()

	if <-ended == nil || !slices.Equal(socket.seconds, []int{discardUnsent}) {
		t.Errorf("the linger times are %v, want only that which discards", socket.seconds)
	}
}
