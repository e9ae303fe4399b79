package tenure

// A marker belongs to a whole server, so each test of a quorum starts its own servers.

import (
	"context"
	"fmt"
	"log/slog"
	"net"
	"regexp"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/redis/go-redis/v9"

	"example.com/tenure/internal/testserver"
	"example.com/tenure/internal/wire"
)

type quorumWorld struct {
	*world
	sockets, urls []string
	admins        []redis.UniversalClient
}

// onQuorum gives the test servers that are open.
func onQuorum(t *testing.T, servers int, test func(*quorumWorld)) {
	w := &quorumWorld{}
	for range servers {
		w.sockets = append(w.sockets, startServer(t))
	}
	runWorld(t, redis.UniversalOptions{Addrs: w.sockets[:1]}, func(inner *world) {
		w.world = inner
		for _, socket := range w.sockets {
			w.urls = append(w.urls, "unix://"+socket)
			w.admins = append(w.admins, w.openDatabase(socket, 0))
		}
		test(w)
	})
}

func startServer(t *testing.T) (socket string) {
	return testserver.StartFor(t, "port 0").Socket
}

// openDatabase does what `tenure init` does, and returns a connection without faults.
func (w *quorumWorld) openDatabase(socket string, database int) redis.UniversalClient {
	admin := w.connect(redis.UniversalOptions{Addrs: []string{socket}, DB: database})
	w.Cleanup(func() { admin.Close() })
	w.loadScripts(admin)
	w.ok(admin.Set(w.Context(), wire.MarkerKey, openMarkerFor(database, admin.Info(w.Context()).Val()), 0).Err())
	return admin
}

var serverIDs = regexp.MustCompile(`(?s)run_id:(\w+).*master_replid:(\w+)`)

// openMarkerFor returns the marker of an open database at the server that has given this reply to INFO.
func openMarkerFor(database int, info string) string {
	ids := serverIDs.FindStringSubmatch(info)
	return openMarker(database, ids[2], ids[1])
}

func openMarker(database int, replicationID, runID string) string {
	return fmt.Sprintf("%d %s %d 0 0 new %s 0 0", database, replicationID, int64(1<<53-1), runID)
}

// useVirtualServerClock lets closed servers open on virtual time.
func (w *quorumWorld) useVirtualServerClock() {
	for _, admin := range w.admins {
		w.useVirtualClockAt(admin)
	}
}

// wipe leaves what a restart without data does.
func (w *quorumWorld) wipe(servers ...int) {
	synctest.Wait()
	for _, server := range servers {
		w.ok(w.admins[server].FlushAll(w.Context()).Err())
	}
}

// expire ends the key as its TTL would.
func (w *quorumWorld) expire(servers ...int) {
	synctest.Wait()
	for _, server := range servers {
		w.ok(w.admins[server].Del(w.Context(), w.key).Err())
	}
}

// hasKeyAt checks that no other server has it.
func (w *quorumWorld) hasKeyAt(wanted ...int) {
	w.Helper()
	synctest.Wait()
	var found []int
	for server, admin := range w.admins {
		count, err := admin.Exists(w.Context(), w.key).Result()
		w.ok(err)
		if count > 0 {
			found = append(found, server)
		}
	}
	w.check(slices.Equal(found, wanted), "the key is at the servers %v, want %v", found, wanted)
}

func (w *quorumWorld) isFree() {
	w.Helper()
	w.hasKeyAt()
}

// refused returns the error of a try.
func (w *quorumWorld) refused(lock *Lock, kind error) error {
	w.Helper()
	_, err := lock.TryAcquire(w.Context())
	w.fails(err, kind)
	synctest.Wait()
	return err
}

// quorumUser is a client with a network to each server, and its lock at the world's key.
type quorumUser struct {
	*Client
	to   []*network
	lock *Lock
}

func (w *quorumWorld) user(more ...ClientOption) quorumUser {
	var to []*network
	for range w.sockets {
		to = append(to, w.newNetwork())
	}
	// Use a Dialer and not a hook. Without one, a cut during the first login starts a probe for TLS on a real socket,
	// which stops virtual time.
	dialer := func(c *Client) {
		c.options.Dialer = func(ctx context.Context, kind, address string) (net.Conn, error) {
			return to[slices.Index(w.sockets, address)].dial(ctx, kind, address)
		}
	}
	client, err := OpenURL(strings.Join(w.urls, ","), append(more, dialer, WithLogger(slog.New(slog.NewTextHandler(w, nil))))...)
	w.ok(err)
	w.Cleanup(func() {
		for _, n := range to {
			n.set(nil)
			n.setDown(false)
		}
		client.Close()
	})
	return quorumUser{Client: client, to: to, lock: client.Lock(w.key, Options{TTL: ttl})}
}

// connectedUser lets a fault meet a request, and not the login.
func (w *quorumWorld) connectedUser() quorumUser {
	u := w.user()
	w.ok(u.Ping(w.Context()))
	synctest.Wait()
	return u
}

func (u quorumUser) requests() (count int) {
	synctest.Wait()
	for _, n := range u.to {
		count += len(n.commands())
	}
	return count
}

var serverStates = map[string]func(*network){
	"healthy": func(*network) {},
	"dead":    func(n *network) { n.setDown(true) },
	"frozen":  func(n *network) { n.set(silence) },
}

func heldUpFor(span time.Duration) fault {
	return func(command) verdict {
		time.Sleep(span)
		return pass
	}
}
