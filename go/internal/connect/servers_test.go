package connect_test

// A login depends on how its server was started, so these tests start their own, and run on real time.

import (
	"bufio"
	"context"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"math/big"
	"net"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"
	"github.com/redis/go-redis/v9/logging"

	"example.com/tenure"
	"example.com/tenure/internal/invariant"
	"example.com/tenure/internal/testserver"
)

const password = "swordfish"

// testTimeout only keeps a failing test from hanging.
const testTimeout = 30 * time.Second

func init() { invariant.IsChecked = true }

func TestMain(m *testing.M) {
	testserver.RequireProgram()
	logging.Disable()
	m.Run()
}

func ok(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatalf("unexpected error: %v", err)
	}
}

func deadline(t *testing.T) context.Context {
	ctx, cancel := context.WithTimeout(t.Context(), testTimeout)
	t.Cleanup(cancel)
	return ctx
}

func eventually(t *testing.T, what string, holds func() bool) {
	t.Helper()
	for end := time.Now().Add(testTimeout); !holds(); time.Sleep(5 * time.Millisecond) {
		if time.Now().After(end) {
			t.Fatalf("still waiting until %s", what)
		}
	}
}

type server struct {
	address, socket string
	// admin is connected over the socket, and logged in.
	admin *redis.Client
}

// start runs a server with these lines of configuration, in which $PORT is a free port.
func start(t *testing.T, lines ...string) server {
	t.Helper()
	s, err := tryStart(t, lines...)
	ok(t, err)
	return s
}

func tryStart(t *testing.T, lines ...string) (server, error) {
	started, err := testserver.Start(append([]string{"user admin on >admin ~* &* +@all"}, lines...)...)
	if err != nil {
		return server{}, err
	}
	t.Cleanup(started.Stop)
	admin := redis.NewClient(&redis.Options{Addr: started.Socket, Username: "admin", Password: "admin", Protocol: 2, PoolSize: 1})
	t.Cleanup(func() { admin.Close() })
	// With "maxclients 1", the admin must have the only connection before the test begins.
	eventually(t, "the admin is connected", func() bool { return admin.Ping(t.Context()).Err() == nil })
	return server{address: started.Address, socket: started.Socket, admin: admin}, nil
}

func (s server) do(t *testing.T, words ...any) string {
	t.Helper()
	answer, err := s.admin.Do(t.Context(), words...).Result()
	ok(t, err)
	return fmt.Sprint(answer)
}

func (s server) options() redis.UniversalOptions {
	return redis.UniversalOptions{Addrs: []string{s.address}}
}

// startCluster runs a cluster of one node.
func startCluster(t *testing.T, lines ...string) server {
	s := start(t, append(lines, "cluster-enabled yes", "cluster-port $BUS_PORT")...)
	s.do(t, "cluster", "addslotsrange", 0, 16383)
	return s
}

// startSentinel runs one sentinel, which calls its primary "m".
func startSentinel(t *testing.T, primary server, lines ...string) server {
	return start(t, append(lines, "sentinel monitor m "+strings.Replace(primary.address, ":", " ", 1)+" 1")...)
}

// identity is a self-signed certificate for 127.0.0.1.
type identity struct {
	tls.Certificate
	roots *x509.CertPool
	file  string
}

func newIdentity(t *testing.T, end time.Time) identity {
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	ok(t, err)
	template := &x509.Certificate{SerialNumber: big.NewInt(1), NotAfter: end, IPAddresses: []net.IP{net.IPv4(127, 0, 0, 1)}}
	template.Subject.CommonName = rand.Text()
	template.NotBefore = end.AddDate(-1, 0, 0)
	certificate, err := x509.CreateCertificate(rand.Reader, template, template, key.Public(), key)
	ok(t, err)
	secret, err := x509.MarshalPKCS8PrivateKey(key)
	ok(t, err)
	text := pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: certificate})
	text = append(text, pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: secret})...)

	id := identity{roots: x509.NewCertPool(), file: filepath.Join(t.TempDir(), "identity.pem")}
	id.Certificate, err = tls.X509KeyPair(text, text)
	ok(t, err)
	id.roots.AddCert(id.Leaf)
	ok(t, os.WriteFile(id.file, text, 0o600))
	return id
}

func startTLS(t *testing.T, id identity, asksClients string) server {
	s, err := tryStart(t, "port 0", "tls-port $PORT", "tls-cert-file "+id.file, "tls-key-file "+id.file,
		"tls-ca-cert-file "+id.file, "tls-auth-clients "+asksClients)
	if errors.Is(err, testserver.ErrExited) {
		testserver.Missing(t, "a server that was built with TLS: "+err.Error())
	}
	ok(t, err)
	return s
}

// gateway stands for a hosted service or a proxy. It refuses each command for which refuse returns a
// text, and passes on all others. It serves only commands that each have one reply.
func gateway(t *testing.T, behind server, refuse func(command string) string) redis.UniversalOptions {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	ok(t, err)
	t.Cleanup(func() { listener.Close() })
	serve := func(client net.Conn) {
		defer client.Close()
		upstream, err := net.Dial("tcp", behind.address)
		if err != nil {
			return
		}
		defer upstream.Close()
		requests := bufio.NewReader(client)
		replies := bufio.NewReader(upstream)
		for request := readValue(requests); request != ""; request = readValue(requests) {
			errorText := refuse(strings.Split(request, "\r\n")[2])
			if errorText == "" {
				io.WriteString(upstream, request)
				io.WriteString(client, readValue(replies))
				continue
			}
			io.WriteString(client, "-"+errorText+"\r\n")
			if strings.HasPrefix(errorText, "DENIED") {
				return
			}
		}
	}
	go func() {
		for client, err := listener.Accept(); err == nil; client, err = listener.Accept() {
			go serve(client)
		}
	}()
	return redis.UniversalOptions{Addrs: []string{listener.Addr().String()}}
}

// readValue returns the bytes of one value in RESP2, and none at the end.
func readValue(reader *bufio.Reader) string {
	value, _ := reader.ReadString('\n')
	var size int
	if _, err := fmt.Sscanf(value, "$%d", &size); err == nil && size >= 0 {
		text := make([]byte, size+2)
		io.ReadFull(reader, text)
		return value + string(text)
	}
	if _, err := fmt.Sscanf(value, "*%d", &size); err == nil {
		for range size {
			value += readValue(reader)
		}
	}
	return value
}

// journal collects a client's log, with each attempt that a wait has outlasted.
type journal struct {
	mu   sync.Mutex
	text strings.Builder
}

func (j *journal) Write(line []byte) (int, error) {
	j.mu.Lock()
	defer j.mu.Unlock()
	return j.text.Write(line)
}

func (j *journal) count(part string) int {
	j.mu.Lock()
	defer j.mu.Unlock()
	return strings.Count(j.text.String(), part)
}

func open(t *testing.T, options redis.UniversalOptions, more ...tenure.ClientOption) (*tenure.Client, *journal) {
	log := &journal{}
	logger := slog.New(slog.NewTextHandler(log, &slog.HandlerOptions{Level: slog.LevelDebug}))
	client, err := tenure.Open(options, append(more, tenure.WithLogger(logger))...)
	ok(t, err)
	t.Cleanup(func() { client.Close() })
	return client, log
}

// use waits for a lock, and releases it.
func use(ctx context.Context, client *tenure.Client, key string) error {
	guard, err := client.Lock(key, tenure.Options{}).Acquire(ctx)
	if err != nil {
		return err
	}
	return guard.Release(ctx)
}

// refuses checks that an error has all these parts, and no password.
func refuses(t *testing.T, err error, parts ...string) {
	t.Helper()
	if !errors.Is(err, tenure.ErrUnavailable) || errors.Is(err, context.DeadlineExceeded) || strings.Contains(err.Error(), password) {
		t.Fatalf("got %v, want a refusal without the password", err)
	}
	for _, part := range parts {
		if !strings.Contains(err.Error(), part) {
			t.Errorf("%q is missing in %q", part, err)
		}
	}
}
