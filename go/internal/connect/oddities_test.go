package connect_test

// Each oddity of a server, through each kind of connection. Ping and Inspect use the connections of locks.
// Rust has the same table in crates/tenure/tests/it/wire/oddities.rs, so add a new oddity to both.

import (
	"cmp"
	"crypto/tls"
	"io"
	"math"
	"net"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"

	"example.com/tenure"
)

// oddity is a row of the table.
type oddity struct {
	name string
	// client has the settings that meet the oddity. A healthy server accepts them.
	client options
	// server is the address of a server with the oddity. If it is empty, a gateway refuses the commands
	// with the reply.
	server   string
	commands []string
	reply    string
	// sentinel, if set, replaces server in the column of sentinels.
	sentinel string
	// cause is a part of the error, or empty if the client works around the oddity.
	cause string
	// mayPass says that a wait and a commit outlast the oddity.
	mayPass bool
	// mayPassOnceAccepted says that they do so only if a server has accepted the client's settings before.
	mayPassOnceAccepted bool
	// notAtDirectory says why the oddity cannot concern cluster nodes and sentinels as sources of the primary.
	notAtDirectory string
}

func oddities(t *testing.T, id identity, plain, secure server) []oddity {
	const noScripts = "the directory sends no scripts"
	guarded := start(t, "requirepass another")
	stranger := newIdentity(t, time.Now().Add(time.Hour))
	trusting := options{TLSConfig: &tls.Config{RootCAs: id.roots}}
	login := options{Username: "default", Password: password}
	hello := []string{"hello"}
	evalsha := []string{"evalsha"}
	requests := []string{"eval", "evalsha", "cluster", "sentinel"}
	return []oddity{
		{name: "TLS only at the server", server: secure.address, cause: "expects TLS", mayPassOnceAccepted: true},
		{name: "TLS only at the client", client: trusting, server: plain.address, cause: "does not speak TLS",
			mayPassOnceAccepted: true},
		{name: "an untrusted certificate", client: trusting, server: startTLS(t, stranger, "no").address,
			cause: "untrusted certificate", mayPassOnceAccepted: true},
		{name: "a client certificate is needed", client: trusting, server: startTLS(t, id, "yes").address,
			cause: "requires a client certificate", mayPassOnceAccepted: true},
		{name: "a login is needed", server: guarded.address, sentinel: startSentinel(t, plain, "requirepass another").address,
			cause: "requires a password"},
		{name: "the login is refused", client: login, server: guarded.address, cause: "has refused the user or the password"},
		// A real server is not in protected mode for loopback.
		{name: "protected mode", commands: hello, reply: "DENIED Redis is running in protected mode", cause: "is in protected mode"},
		{name: "no such database", client: options{DB: 1}, server: start(t, "databases 1").address,
			cause: "does not have this database", notAtDirectory: "the directory selects no database"},
		{name: "the client limit", server: start(t, "maxclients 1").address, cause: "has too many clients", mayPass: true},
		{name: "loading", commands: requests, reply: "LOADING Redis is loading the dataset in memory", cause: "LOADING", mayPass: true},
		{name: "logins cannot be checked", client: login, commands: []string{"hello", "auth"}, reply: "ERR service is not available",
			cause: "cannot check the login now", mayPass: true},
		// go-redis always begins with HELLO.
		{name: "a hang-up on HELLO", server: hangingUp(t), cause: "twemproxy", mayPass: true},
		{name: "no HELLO", commands: hello, reply: "ERR unknown command 'hello'"},
		{name: "no such protocol", commands: hello, reply: "NOPROTO unsupported protocol version"},
		{name: "NOSCRIPT", commands: evalsha, reply: "NOSCRIPT No matching script. Please use EVAL.", notAtDirectory: noScripts},
		{name: "ERR NOSCRIPT", commands: evalsha, reply: "ERR NOSCRIPT No matching script. Please use EVAL", notAtDirectory: noScripts},
		{name: "no permission for EVALSHA", commands: evalsha,
			reply: "NOPERM this user has no permissions to run the 'evalsha' command", notAtDirectory: noScripts},
		{name: "no EVALSHA", commands: evalsha,
			reply: "ERR unknown command 'evalsha', with args beginning with: 'a8e0'", notAtDirectory: noScripts},
		{name: "no EVALSHA at Redis 6", commands: evalsha,
			reply: "ERR unknown command `evalsha`, with args beginning with: `a8e0`, ", notAtDirectory: noScripts},
	}
}

func TestEachOddityThroughEachKindOfConnection(t *testing.T) {
	id := newIdentity(t, time.Now().Add(time.Hour))
	plain := start(t)
	secure := startTLS(t, id, "no")
	node := startCluster(t)
	sentinel := startSentinel(t, plain)
	for _, o := range oddities(t, id, plain, secure) {
		t.Run(o.name+"/locks", func(t *testing.T) { o.checkLocks(t, plain, o.client) })
		t.Run(o.name+"/data", func(t *testing.T) {
			if o.client.TLSConfig != nil {
				o.checkData(t, secure)
				return
			}
			o.checkData(t, plain)
		})
		if o.notAtDirectory != "" {
			t.Logf("%s: %s", o.name, o.notAtDirectory)
			continue
		}
		t.Run(o.name+"/cluster", func(t *testing.T) {
			settings := o.client
			settings.IsClusterMode = true
			o.checkLocks(t, node, settings)
		})
		t.Run(o.name+"/sentinels", func(t *testing.T) {
			settings := o.client
			settings.MasterName = "m"
			settings.SentinelUsername = settings.Username
			settings.SentinelPassword = settings.Password
			o.server = cmp.Or(o.sentinel, o.server)
			o.checkLocks(t, sentinel, settings)
		})
	}
}

// before returns the address at which a client meets the oddity, in place of the healthy server.
func (o oddity) before(t *testing.T, healthy server) string {
	if o.server != "" {
		return o.server
	}
	var wasMet atomic.Bool
	t.Cleanup(func() {
		if !wasMet.Load() {
			t.Error("the client has not met the oddity")
		}
	})
	return gateway(t, healthy, func(command string) string {
		if !slices.Contains(o.commands, command) {
			return ""
		}
		wasMet.Store(true)
		return o.reply
	}).Addrs[0]
}

// checkLocks takes a lock. A cluster node or a sentinel names a healthy primary, so only the directory meets
// the oddity there.
func (o oddity) checkLocks(t *testing.T, healthy server, settings options) {
	settings.Addrs = []string{o.before(t, healthy)}
	client, _ := open(t, settings)
	switch {
	case o.cause == "":
		ok(t, use(deadline(t), client, t.Name()))
	case o.mayPass:
		_, err := client.Lock(t.Name(), tenure.Options{TTL: time.Hour}).TryAcquire(t.Context())
		refuses(t, err, o.cause)
	default:
		refuses(t, use(deadline(t), client, t.Name()), o.cause)
	}
}

// checkData takes a lock at the healthy server, so that only the connections for data meet the oddity.
func (o oddity) checkData(t *testing.T, healthy server) {
	balancer := newBalancer(t, healthy.address, o.before(t, healthy))
	settings := o.client
	settings.Addrs = []string{balancer.address}
	client, _ := open(t, settings)
	ctx := deadline(t)
	guard, err := client.Lock(t.Name(), tenure.Options{TTL: time.Hour}).Acquire(ctx)
	ok(t, err)
	isOutlasted := o.mayPass || o.mayPassOnceAccepted
	if isOutlasted {
		balancer.oddConnections.Store(1)
	} else {
		balancer.oddConnections.Store(math.MaxInt32)
	}

	counter := t.Name() + ":counter"
	err = guard.Data().Commit(ctx, func(p redis.Pipeliner) { p.Incr(ctx, counter) })
	count, readErr := guard.Data().Read(ctx, "GET", counter).Int()

	if o.cause != "" && !isOutlasted {
		refuses(t, err, o.cause, "nothing was written")
		refuses(t, readErr, o.cause)
		return
	}
	ok(t, err)
	ok(t, readErr)
	if count != 1 {
		t.Errorf("the commit was applied %d times", count)
	}
}

// balancer passes bytes on to a healthy server, or to an odd one.
type balancer struct {
	address string
	// oddConnections is how many of the next connections lead to the odd server.
	oddConnections atomic.Int64
}

func newBalancer(t *testing.T, healthy, odd string) *balancer {
	b := &balancer{}
	b.address = listen(t, func(client net.Conn) {
		target := healthy
		if b.oddConnections.Add(-1) >= 0 {
			target = odd
		}
		upstream, err := net.Dial("tcp", target)
		if err != nil {
			return
		}
		defer upstream.Close()
		go func() {
			io.Copy(upstream, client)
			upstream.(*net.TCPConn).CloseWrite()
		}()
		io.Copy(client, upstream)
	})
	return b
}

// hangingUp returns the address of a server that closes each connection at its first command.
func hangingUp(t *testing.T) string {
	return listen(t, func(client net.Conn) { client.Read(make([]byte, 1024)) })
}

// listen serves each connection in a goroutine, and then closes the connection. It returns the address.
func listen(t *testing.T, serve func(client net.Conn)) string {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	ok(t, err)
	t.Cleanup(func() { listener.Close() })
	go func() {
		for client, err := listener.Accept(); err == nil; client, err = listener.Accept() {
			go func() {
				defer client.Close()
				serve(client)
			}()
		}
	}()
	return listener.Addr().String()
}
