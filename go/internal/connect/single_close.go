package connect

import (
	"crypto/tls"
	"net"
	"sync/atomic"
	"syscall"
)

// closingOnce returns a connection that may be closed repeatedly, as it is by go-redis and by [Link.HangUp]. The
// connection of a user's dialer gets only the first Close, since io.Closer leaves a second one undefined.
func closingOnce(conn net.Conn) net.Conn {
	switch conn := conn.(type) {
	case *net.TCPConn, *net.UnixConn, *tls.Conn, *alertedConn:
		// These close once by themselves, and a user's hook may rely on their type.
		return conn
	}
	single := &singleCloseConn{Conn: conn}
	// go-redis notices a closed idle connection only through SyscallConn, so keep that method if there is one.
	if socket, isSocket := conn.(syscall.Conn); isSocket {
		return singleCloseSocket{singleCloseConn: single, socket: socket}
	}
	return single
}

// singleCloseConn passes only its first Close on.
type singleCloseConn struct {
	net.Conn
	isClosed atomic.Bool
}

func (c *singleCloseConn) Close() error {
	if c.isClosed.Swap(true) {
		return net.ErrClosed
	}
	return c.Conn.Close()
}

// NetConn returns the dialer's connection, for [setLinger], go-redis and the user's hooks.
func (c *singleCloseConn) NetConn() net.Conn { return c.Conn }

// singleCloseSocket is a [singleCloseConn] whose connection is a [syscall.Conn].
type singleCloseSocket struct {
	*singleCloseConn
	socket syscall.Conn
}

func (s singleCloseSocket) SyscallConn() (syscall.RawConn, error) { return s.socket.SyscallConn() }
