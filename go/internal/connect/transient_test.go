package connect_test

// An outage behind a proxy that accepts both plain text and TLS at one port is no sign of a wrong setting.

import (
	"bufio"
	"crypto/tls"
	"errors"
	"io"
	"log/slog"
	"net"
	"sync/atomic"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"

	"example.com/tenure/internal/connect"
	"example.com/tenure/internal/testserver"
	"example.com/tenure/internal/wire"
)

// dualPort accepts both plain text and TLS, and gives every command the same reply.
type dualPort struct {
	address string
	// reply has the bytes of that reply. If it is empty, the port hangs up instead.
	reply atomic.Value
	// stallsHandshakes says that a TLS handshake gets no answer.
	stallsHandshakes atomic.Bool
}

// peekedConn is a connection whose first bytes are in a buffer.
type peekedConn struct {
	net.Conn
	reader *bufio.Reader
}

func (c peekedConn) Read(data []byte) (int, error) { return c.reader.Read(data) }

func newDualPort(t *testing.T, id identity) *dualPort {
	// handshake is the first byte that a TLS client sends.
	const handshake = 0x16
	port := &dualPort{}
	port.address = listen(t, func(client net.Conn) {
		requests := bufio.NewReader(client)
		first, err := requests.Peek(1)
		if err == nil && first[0] == handshake {
			if port.stallsHandshakes.Load() {
				io.Copy(io.Discard, requests)
				return
			}
			client = tls.Server(peekedConn{client, requests}, &tls.Config{Certificates: []tls.Certificate{id.Certificate}})
			requests = bufio.NewReader(client)
		}
		for readValue(requests) != "" && port.reply.Load() != "" {
			io.WriteString(client, port.reply.Load().(string))
		}
	})
	return port
}

// greet sets the port's reply, and logs in over a new link.
func (p *dualPort) greet(t *testing.T, connector *connect.Connector, reply string) error {
	p.reply.Store(reply)
	link := connector.NewLink(p.address)
	defer link.Close()
	_, err := link.Hello(deadline(t), nil)
	return err
}

const greeting = "*2\r\n$4\r\nmode\r\n$10\r\nstandalone\r\n"

func newConnector(config *tls.Config) *connect.Connector {
	return connect.NewConnector(connect.Settings{
		Options: redis.Options{TLSConfig: config},
		Logger:  slog.New(slog.DiscardHandler),
		Timeout: testTimeout,
	})
}

func isTransient(t *testing.T, err error) {
	t.Helper()
	if !errors.As(err, new(*connect.Failure)) || wire.IsPermanent(err) {
		t.Fatalf("got %v, want a transient failure", err)
	}
}

func TestAHangUpAfterAnyPlainAnswerIsNotTakenForTLS(t *testing.T) {
	id := newIdentity(t, time.Now().Add(time.Hour))
	for name, reply := range testserver.TransientErrors {
		t.Run(name, func(t *testing.T) {
			port := newDualPort(t, id)
			connector := newConnector(nil)
			if reply == "" {
				ok(t, port.greet(t, connector, greeting))
			} else {
				isTransient(t, port.greet(t, connector, "-"+reply+"\r\n"))
			}
			isTransient(t, port.greet(t, connector, ""))
		})
	}
}

func TestAStalledHandshakeAfterAGoodOneIsNotTakenForPlainText(t *testing.T) {
	id := newIdentity(t, time.Now().Add(time.Hour))
	port := newDualPort(t, id)
	connector := newConnector(&tls.Config{RootCAs: id.roots})
	ok(t, port.greet(t, connector, greeting))
	port.stallsHandshakes.Store(true)
	isTransient(t, port.greet(t, connector, "-ERR no upstream host\r\n"))
}
