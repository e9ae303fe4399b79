package connect

import "net"

// The SO_LINGER values, which say what the kernel does with the unsent bytes of a closed socket. If it delivers them,
// an abandoned attempt can take the lock minutes later, when its program has ended and cannot undo it.
const (
	deliverUnsent = -1
	discardUnsent = 0
)

// setLinger sets SO_LINGER on the TCP socket under conn. It does nothing if a user's dialer hides that socket.
func setLinger(conn net.Conn, seconds int) {
	switch conn := conn.(type) {
	case interface{ SetLinger(int) error }:
		// Ignore the error, which occurs only if the socket is already closed.
		_ = conn.SetLinger(seconds)
	case interface{ NetConn() net.Conn }:
		setLinger(conn.NetConn(), seconds)
	}
}
