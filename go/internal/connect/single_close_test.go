package connect

import (
	"net"
	"syscall"
	"testing"
)

// withSyscalls is a user's connection that shows its socket.
type withSyscalls struct{ net.Conn }

func (withSyscalls) SyscallConn() (syscall.RawConn, error) { return nil, syscall.EINVAL }

func TestAConnectionThatClosesOnceShowsASocketOnlyIfItsDialerDoes(t *testing.T) {
	pipe, _ := net.Pipe()
	if _, isSocket := closingOnce(pipe).(syscall.Conn); isSocket {
		t.Error("a pipe has become a socket")
	}
	socket, isSocket := closingOnce(withSyscalls{pipe}).(syscall.Conn)
	if !isSocket {
		t.Fatal("the socket is hidden")
	}
	if _, err := socket.SyscallConn(); err != syscall.EINVAL {
		t.Errorf("got %v, want the result of the dialer's connection", err)
	}
}

func TestHooksSeeATCPConnectionAsItIs(t *testing.T) {
	if conn := new(net.TCPConn); closingOnce(conn) != net.Conn(conn) {
		t.Error("the connection is wrapped")
	}
}

func TestTheLingerTimeReachesAConnectionThatClosesOnce(t *testing.T) {
	socket := &lingering{}
	setLinger(closingOnce(socket), deliverUnsent)
	if len(socket.seconds) != 1 {
		t.Errorf("the linger times are %v, want one", socket.seconds)
	}
}
