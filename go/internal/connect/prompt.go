package connect

// Valkey 9.0 and 9.1 can leave a command unprocessed that follows a blocking one in a pipeline. That happens if its bytes
// arrive in two parts, the second while the connection is blocked (valkey-io/valkey#4531). Any further input makes the
// server go on, so the link *prompts* it with an empty line, which has no reply.

import (
	"net"
	"slices"
	"syscall"
	"time"

	"github.com/redis/go-redis/v9"
)

// prompter tells a link's connection when a prompt may be needed. Only the goroutine of [Link.RoundTrip] uses it.
type prompter struct {
	// blocker is the blocking command of the current pipeline, if others follow it.
	blocker *redis.Cmd
}

func (p *prompter) beginPipeline(commands []*redis.Cmd) { p.blocker = blockerIn(commands) }

func (p *prompter) endPipeline() { p.blocker = nil }

// blockerIn returns the pipeline's blocking command if others follow it, and otherwise nil.
func blockerIn(commands []*redis.Cmd) *redis.Cmd {
	for _, command := range slices.Backward(commands[:len(commands)-1]) {
		if name := command.Args()[0]; name == "wait" || name == "xread" {
			return command
		}
	}
	return nil
}

// promptingConn prompts a server that has answered the link's blocker, and is late with the next reply.
type promptingConn struct {
	net.Conn
	prompter *prompter
}

// promptingSocket is a [promptingConn] whose connection is a [syscall.Conn].
type promptingSocket struct {
	promptingConn
	socket syscall.Conn
}

func (s promptingSocket) SyscallConn() (syscall.RawConn, error) { return s.socket.SyscallConn() }

// wrap returns the connection with its prompts.
func (p *prompter) wrap(conn net.Conn) net.Conn {
	wrapped := promptingConn{Conn: conn, prompter: p}
	// go-redis notices a closed idle connection only through SyscallConn, so keep that method if there is one.
	if socket, isSocket := conn.(syscall.Conn); isSocket {
		return promptingSocket{promptingConn: wrapped, socket: socket}
	}
	return wrapped
}

// Read runs on the goroutine of [Link.RoundTrip], after the whole pipeline was written.
func (c promptingConn) Read(buffer []byte) (int, error) {
	blocker := c.prompter.blocker
	if blocker == nil || blocker.Val() == nil && blocker.Err() == nil {
		return c.Conn.Read(buffer)
	}
	written := make(chan struct{})
	prompt := time.AfterFunc(promptAfter, func() {
		defer close(written)
		// Ignore the error, which the read meets too.
		_, _ = c.Conn.Write([]byte("\r\n"))
	})
	count, err := c.Conn.Read(buffer)
	if !prompt.Stop() {
		// The line must not end up inside the next pipeline.
		<-written
	}
	return count, err
}

// promptAfter is how long the next reply may take. A server usually sends it together with that of the blocker.
const promptAfter = 5 * time.Millisecond
