package tenure

import (
	"context"
	"net"
	"runtime"
	"sync"
	"sync/atomic"
	"testing"
	"time"
	"weak"

	"github.com/redis/go-redis/v9"
)

// countedConn counts as open until its first Close.
type countedConn struct {
	net.Conn
	uncount func()
}

func (c countedConn) Close() error {
	c.uncount()
	return c.Conn.Close()
}

// openAndDrop leaves a client that has acquired a lock, and may still hold it.
func openAndDrop(t *testing.T, options redis.UniversalOptions, releases bool) (weak.Pointer[Client], *atomic.Int64) {
	var open atomic.Int64
	options.Dialer = func(_ context.Context, kind, address string) (net.Conn, error) {
		conn, err := net.Dial(kind, address)
		if err != nil {
			return nil, err
		}
		open.Add(1)
		return countedConn{Conn: conn, uncount: sync.OnceFunc(func() { open.Add(-1) })}, nil
	}
	client, err := Open(options)
	if err != nil {
		t.Fatal(err)
	}
	guard, err := client.Lock("order:"+randomHex(12), Options{TTL: ttl}).Acquire(context.Background())
	if err == nil && releases {
		err = guard.Release(context.Background())
	}
	if err != nil {
		t.Fatal(err)
	}
	return weak.Make(client), &open
}

// The garbage collector knows no virtual time.
func TestADroppedClientDisconnectsUnlessItHoldsALock(t *testing.T) {
	for name, options := range topologies {
		t.Run(name, func(t *testing.T) {
			holder, _ := openAndDrop(t, options(), false)
			_, open := openAndDrop(t, options(), true)
			limit := time.After(time.Minute)
			for open.Load() > 0 {
				runtime.GC()
				select {
				case <-limit:
					t.Fatalf("%d connections are still open", open.Load())
				case <-time.After(suspendCheck / 5):
				}
			}
			if holder.Value() == nil {
				t.Fatal("a client that holds a lock was collected")
			}
			if err := holder.Value().Close(); err != nil {
				t.Fatal(err)
			}
		})
	}
}

func TestANilGuardHasNothingToRelease(t *testing.T) {
	var guard *Guard
	var set *SetGuard
	if guard.Release(t.Context()) != nil || set.Release(t.Context()) != nil {
		t.Fatal("a nil guard reports an error")
	}
}
